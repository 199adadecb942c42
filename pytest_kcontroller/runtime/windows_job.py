"""A Windows job object, whose processes the system kills when their owner exits."""

import ctypes
import sys
from functools import cache

if sys.platform == "win32":
    from ctypes.wintypes import DWORD, HANDLE

    _EXTENDED_LIMIT_INFORMATION = 9
    _KILL_ON_JOB_CLOSE = 0x2000
    _PROCESS_TERMINATE = 0x1
    _PROCESS_SET_QUOTA = 0x100

    @cache
    def _kernel32() -> ctypes.WinDLL:
        library = ctypes.WinDLL("kernel32", use_last_error=True)
        library.CreateJobObjectW.restype = HANDLE
        library.OpenProcess.restype = HANDLE
        return library

    class _Limits(ctypes.Structure):
        """JOBOBJECT_EXTENDED_LIMIT_INFORMATION. Only `flags` is used."""

        _fields_ = (
            ("time_limits", ctypes.c_int64 * 2),
            ("flags", DWORD),
            ("working_set_sizes", ctypes.c_size_t * 2),
            ("process_limit", DWORD),
            ("affinity", ctypes.c_size_t),
            ("classes", DWORD * 2),
            ("io_counters", ctypes.c_uint64 * 6),
            ("memory_sizes", ctypes.c_size_t * 4),
        )

    class WindowsJob:
        """The children of a process in the job are in the job too."""

        def __init__(self) -> None:
            self._handle = HANDLE(_checked(_kernel32().CreateJobObjectW(None, None)))
            limits = _Limits(flags=_KILL_ON_JOB_CLOSE)
            _checked(
                _kernel32().SetInformationJobObject(
                    self._handle, _EXTENDED_LIMIT_INFORMATION, ctypes.byref(limits), ctypes.sizeof(limits)
                )
            )

        def add(self, pid: int) -> None:
            process = HANDLE(_checked(_kernel32().OpenProcess(_PROCESS_TERMINATE | _PROCESS_SET_QUOTA, False, pid)))
            try:
                _checked(_kernel32().AssignProcessToJobObject(self._handle, process))
            finally:
                _kernel32().CloseHandle(process)

        def terminate(self) -> None:
            _kernel32().TerminateJobObject(self._handle, 1)

        def close(self) -> None:
            _kernel32().CloseHandle(self._handle)

    def _checked(result: int | None) -> int:
        if not result:
            raise ctypes.WinError(ctypes.get_last_error())
        return result
