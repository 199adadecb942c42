# Save as .gitlab-ci.yml. The job is a Linux container, so the process backend needs no engine and no runner.
chaos:
  image: python:3.11
  script:
    - pip install "$(echo vendor/pytest_kcontroller-*.whl)[all]" -e .
    - pytest --kc-require=java,toxiproxy --junitxml=junit.xml
    - kcontroller campaign run demote.toml
  after_script:
    - kcontroller report runs -o report
  artifacts:
    when: always
    paths: [runs, report]
    reports:
      junit: junit.xml
