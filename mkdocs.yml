site_name: pytest-kcontroller
site_description: pytest fixtures, plugins and chaos campaigns around a ZooKeeper-based controller like Apache Kafka's
docs_dir: docs
site_dir: site
use_directory_urls: false # the site also opens from a folder

theme:
  name: material
  font: false # no request leaves a page
  features:
    - content.code.copy
    - navigation.footer
    - navigation.top
    - toc.follow
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: indigo
      toggle: { icon: material/weather-night, name: dark }
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: indigo
      toggle: { icon: material/weather-sunny, name: light }

extra:
  generator: false
  polyfills:
    - iframe-worker.js # search also from a folder; else the plugin `offline` names a script on another host
extra_css:
  - extra.css

hooks:
  - docs/site_hooks.py
exclude_docs: |
  site_hooks.py
  examples/**/README.md

plugins:
  - search
  - offline
  - mkdocstrings:
      handlers:
        python:
          paths: [., chaos, plugins, reports]
          options:
            allow_inspection: false # read the source, which needs no extra of the package
            extensions: [dataclasses, "docs/site_hooks.py:ForReaders"] # in this order
            filters: ["!^_", "^__call__$", "!^([PRT]|T_co)$"] # no private names or type variables
            members_order: source
            merge_init_into_class: true
            separate_signature: true
            show_bases: true
            show_if_no_docstring: true
            show_root_heading: true
            show_signature_annotations: true
            show_source: false
            signature_crossrefs: true

markdown_extensions:
  - admonition
  - tables
  - toc: { permalink: true }
  - pymdownx.highlight: { anchor_linenums: true }
  - pymdownx.superfences
  - pymdownx.snippets: { base_path: ["."], check_paths: true, restrict_base_path: true }

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

nav:
  - Contents: README.md
  - Manual:
      - Install: 1-manual/1-install.md
      - Test a Kafka application: 1-manual/2-kafka-application.md
      - Add fixtures to a suite: 1-manual/3-fixtures.md
      - Getting started with a selector: 1-manual/4-getting-started.md
      - Write a plugin: 1-manual/5-plugins.md
      - Write a campaign: 1-manual/6-campaigns.md
      - Run campaigns in CI: 1-manual/7-ci.md
      - Verdicts: 1-manual/8-verdicts.md
      - Troubleshooting: 1-manual/9-troubleshooting.md
  - Other uses:
      - Run on any container engine: 2-other-uses/runner.md
      - Run a plugin on Kafka's brokers: 2-other-uses/real-brokers.md
      - Hunt for bugs: 2-other-uses/hunting.md
      - Compare plugins and settings: 2-other-uses/comparing.md
      - Change a real cluster: 2-other-uses/draining.md
      - Extend the harness: 2-other-uses/extending.md
      - Spark clusters: 2-other-uses/spark.md
      - Test your own controller: 2-other-uses/own-controller.md
      - ZooKeeper code:
          - 2-other-uses/zookeeper-guide.md
          - 2-other-uses/zookeeper-reference.md
      - 2-other-uses/kafka-records.md
      - 2-other-uses/kafka-releases.md
      - Your own service:
          - 2-other-uses/service-guide.md
          - 2-other-uses/service-nodes.md
          - 2-other-uses/service-invariants.md
          - 2-other-uses/service-workloads.md
  - Reference:
      - 3-reference/applications.md
      - 3-reference/fixtures.md
      - 3-reference/pytest.md
      - 3-reference/plugins.md
      - 3-reference/plugin-checks.md
      - 3-reference/campaigns.md
      - 3-reference/faults.md
      - 3-reference/invariants.md
      - 3-reference/reports.md
      - 3-reference/report-tables.md
      - 3-reference/cli.md
      - 3-reference/environment.md
      - 3-reference/toxiproxy.md
      - 3-reference/controller.md
      - 3-reference/nodes.md
      - 3-reference/kafka-names.md
      - 3-reference/performance.md
      - 3-reference/glossary.md
      - 3-reference/compatibility.md
      - Changelog: 3-reference/changelog.md
      - Earlier upgrades: 3-reference/upgrading.md
  - Internals:
      - 4-internals/verdicts.md
      - 4-internals/invariants.md
      - 4-internals/deadlines.md
      - 4-internals/plugins.md
      - 4-internals/scheduling.md
      - 4-internals/figures.md
      - 4-internals/trends.md
      - 4-internals/formats.md
      - 4-internals/history.md
      - 4-internals/protocols.md
      - 4-internals/seams.md
  - Python API:
      - Fixtures: api/fixtures.md
      - Selectors and strategies: api/plugins.md
      - Testing plugins: api/testing.md
      - Faults: api/faults.md
      - Workloads: api/workloads.md
      - Invariants and mutants: api/invariants.md
      - Running campaigns: api/search.md
      - ZooKeeper: api/zookeeper.md
  - Development:
      - Architecture: development/architecture.md
      - Contributing: development/contributing.md
      - Add a built-in feature: development/adding.md
      - Maintain the project: development/maintaining.md
