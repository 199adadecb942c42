"""A base class for your selectors, and the built-in selectors and strategies, which also serve as examples.

PYTEST_DONT_REWRITE
"""

from kcontroller_plugins._lookup import builtin_selector, builtin_strategy
from kcontroller_plugins._ranking import RankingSelector

__all__ = ["RankingSelector", "builtin_selector", "builtin_strategy"]
