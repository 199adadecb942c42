"""Silent aliases that keep programs written against earlier releases working (docs/3-reference/compatibility.md).

`aliases` lists moved modules and renamed names, and `imports` resolves them. `plugins` accepts release 0.1.0's plugin
forms, and `signatures` hides a difference between Python versions. Aliases for campaigns are in `kcontroller_chaos.compat`.
"""
