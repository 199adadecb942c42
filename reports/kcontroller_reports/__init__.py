"""Builds one report from many run directories with Spark, for `kcontroller report`.

This package is internal. Only the files of a report are a stable interface (docs/report.md).
"""
