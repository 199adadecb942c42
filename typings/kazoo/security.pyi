from typing import NamedTuple

class Id(NamedTuple):
    scheme: str
    id: str

class ACL(NamedTuple):
    perms: int
    id: Id

OPEN_ACL_UNSAFE: list[ACL]

def make_acl(scheme: str, credential: str, read: bool = ..., *, all: bool = ...) -> ACL: ...
def make_digest_acl(username: str, password: str, *, all: bool = ...) -> ACL: ...
def make_digest_acl_credential(username: str, password: str) -> str: ...
