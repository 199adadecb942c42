"""Base classes for your selectors and strategies, and the built-in ones, which also serve as examples.

PYTEST_DONT_REWRITE
"""

from kcontroller_plugins._lookup import builtin_selector, builtin_strategy
from kcontroller_plugins._ranking import RankingSelector
from kcontroller_plugins._ranking_strategy import RankingStrategy, Slot

__all__ = ["RankingSelector", "RankingStrategy", "Slot", "builtin_selector", "builtin_strategy"]
