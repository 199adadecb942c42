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
            allow_inspection: false # read the source; the docs environment does not install the package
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
  - Getting started: index.md
  - Install: install.md
  - The controller: controller.md
  - Guides:
      - Add fixtures to a suite: guides/fixtures.md
      - Write a plugin: guides/plugins.md
      - Run campaigns in CI: guides/campaigns.md
      - Run on any container engine: guides/runner.md
      - Hunt for bugs: guides/hunting.md
      - Compare plugins and settings: guides/comparing.md
      - Drain a broker: guides/draining.md
      - Test ZooKeeper code: guides/zookeeper.md
      - Test a Kafka application: guides/kafka.md
      - Test against a cluster: guides/cluster.md
      - Test your own service: guides/service.md
      - Test your own controller: guides/controller.md
      - Troubleshooting: troubleshooting.md
  - Reference:
      - Fixtures: fixtures.md
      - ZooKeeper fixtures: zookeeper.md
      - Kafka records and releases: kafka.md
      - Toxiproxy: toxiproxy.md
      - Plugins: plugins.md
      - Campaign files: campaigns.md
      - Faults: faults.md
      - Verdicts: verdicts.md
      - Invariants: invariants.md
      - Services: services.md
      - Reports: reports.md
      - Command line: cli.md
      - Built-in nodes and Kafka: nodes.md
      - Performance: performance.md
      - Glossary: glossary.md
      - Compatibility: compatibility.md
      - Changelog: changelog.md
  - Python API:
      - Fixtures: api/fixtures.md
      - Selectors and strategies: api/plugins.md
      - Testing plugins: api/testing.md
      - Faults: api/faults.md
      - Workloads: api/workloads.md
      - Invariants and mutants: api/invariants.md
      - Running campaigns: api/search.md
      - ZooKeeper: api/zookeeper.md
  - Internals:
      - Built-in invariants: invariant-details.md
      - Deadlines: deadlines.md
      - Verdicts in detail: verdict-details.md
      - Figures: figures.md
      - Trends in detail: trends.md
      - File formats: formats.md
      - History events: api/history.md
      - Protocols: protocols.md
      - Seams: api/internals.md
      - Architecture: architecture.md
      - Contributing: contributing.md
      - Add a built-in feature: development/adding.md
      - Maintain the project: development/maintaining.md
