"""Calls the applications of JavaApplications.java, which share one JVM."""

import subprocess
from pathlib import Path

SOURCE = Path(__file__).with_name("JavaApplications.java")


class JavaError(Exception):
    """The exception that ended an application."""


class JavaApplications:
    def __init__(self, jars, properties):
        class_path = ":".join(str(jar) for name in ("kafka-clients*", "slf4j-api*") for jar in jars.glob(name))
        command = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", class_path, SOURCE, properties]
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert self._process.stdout.readline() == "ready\n"

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with self._process:
            self._process.kill()

    def __call__(self, application, *arguments):
        print(application, *arguments, file=self._process.stdin, flush=True)
        if (result := self._process.stdout.readline().strip()) != "ok":
            raise JavaError(result)
