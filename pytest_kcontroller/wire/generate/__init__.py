"""Compiles the schema files into typed message classes and their codecs. Run it with `make generated`.

schema      parses the schema files
source      renders field types, defaults and calls as Python source
layout      generates encoders and decoders
modules     generates whole modules

Do not edit the output in `wire/messages/`; a test compares it with the schemas. When you change the compiler, run
`python -m pytest_kcontroller.wire.generate`, which works even if the current output is broken.
"""
