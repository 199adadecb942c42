# Save as .gitlab-ci.yml. The job is a Linux container, so the process backend needs no engine and no runner.
chaos:
  image: python:3.15
  variables:
    GIT_DEPTH: "0" # each run records the ancestors of its commit
  script:
    - pip install "$(echo _vendor/pytest_kcontroller-*.whl)[all]" -e .
    - pytest --junitxml=junit.xml || failed=1 # remove this if you have no tests
    - kcontroller campaign run demote.toml || failed=1
    - kcontroller report runs -o report
    - test -z "$failed"
  artifacts:
    when: always
    paths: [runs, report]
    reports:
      junit: junit.xml
