"""An attribute of a contract's test class that would have no effect is an error."""

import re

import pytest

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.testing import AssignmentStrategyContract, ControllerContract, LeaderSelectorContract
from pytest_kcontroller.testing.attributes import check_attributes


@pytest.mark.parametrize(
    ("contract", "attributes", "expected"),
    [
        (LeaderSelectorContract, {"option": {}}, "did you mean `options`?"),
        (LeaderSelectorContract, {"reason": "offline"}, "did you mean `reasons`?"),
        (LeaderSelectorContract, {"kcontroller_waive": []}, "move it to the plugin's class"),
        (LeaderSelectorContract, {"kcontroller_check": lambda *call: True}, "move it to the plugin's class"),
        (AssignmentStrategyContract, {"need_config": True}, "`needs_config` in the plugin's class?"),
        (AssignmentStrategyContract, {"balanced": "no"}, "use True or False"),
        (ControllerContract, {"scenario": "recordings"}, "did you mean `scenarios`?"),
    ],
)
def test_an_attribute_without_effect_is_rejected(contract, attributes, expected):
    with pytest.raises(UsageError, match=re.escape(expected)):
        check_attributes(type("TestMine", (contract,), attributes))


def test_the_contracts_tests_fail_with_that_error():
    class Mine(LeaderSelectorContract):
        rack_name = ("east",)

    with pytest.raises(pytest.fail.Exception, match="did you mean `rack_names`"):
        Mine().test_rule("exceptions")


def test_only_an_attribute_that_its_class_never_reads_is_misspelt():
    class Mine(AssignmentStrategyContract):
        rack_aware = None
        broker_id = 3
        limit_s = broker_id
        rack_name = "east"
        CASES = (1, 2)

        def test_more(self):
            assert self.rack_name

    class Misspelt(Mine):
        option = 1

    check_attributes(Mine)
    with pytest.raises(UsageError, match=r"Misspelt\.option"):
        check_attributes(Misspelt)
