"""elect.py with digest ACLs, so that no other client can read its znodes."""

import sys

import elect
from kazoo.client import KazooClient
from kazoo.security import make_digest_acl

USER, PASSWORD = "elect", "apart"


class AuthenticatedClient(KazooClient):
    def __init__(self, *args: object, **kwargs: object) -> None:
        acl = [make_digest_acl(USER, PASSWORD, all=True)]
        super().__init__(*args, **kwargs, auth_data=[("digest", f"{USER}:{PASSWORD}")], default_acl=acl)


if __name__ == "__main__":
    elect.KazooClient = AuthenticatedClient
    elect.main(*sys.argv[1:])
