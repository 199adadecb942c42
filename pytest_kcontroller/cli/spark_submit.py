"""`kcontroller report` as a script for `spark-submit`, which provides the JVM, the master and the settings."""

import os
import sys
from contextlib import nullcontext

from pytest_kcontroller.cli.campaigns import report
from pytest_kcontroller.cli.output.failures import exit_status_of, print_error
from pytest_kcontroller.cli.output.json_output import only_json
from pytest_kcontroller.cli.output.streams import prepare_streams
from pytest_kcontroller.cli.parser import Parser
from pytest_kcontroller.errors import UsageError


def main() -> int:
    prepare_streams()
    parser = Parser(prog="spark-submit spark_submit.py", description=report.HELP)
    report.add_arguments(parser)
    try:
        args = parser.parse_args()
        if "PYSPARK_GATEWAY_PORT" not in os.environ:
            raise UsageError("spark-submit did not start this script", hint="run `kcontroller report` instead")
        with only_json(permanently=True) if args.json else nullcontext():
            return int(report.run(args, submitted=True))
    except BaseException as error:  # noqa: BLE001 - every error becomes a message and an exit status
        print_error(error)
        return int(exit_status_of(error))


if __name__ == "__main__":
    sys.exit(main())
