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
exclude_docs: site_hooks.py

plugins:
  - search
  - offline
  - mkdocstrings:
      handlers:
        python:
          paths: [., chaos, reports]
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
  - Requirements: requirements.md
  - Guides:
      - Add fixtures to a test suite: guides/fixtures.md
      - Write a selector or an assignment strategy: guides/plugins.md
      - Run campaigns in CI: guides/campaigns.md
      - Test your own service: guides/service.md
      - Split brain and fencing: leaders.md
      - "Example: Patroni and PostgreSQL": patroni.md
      - Compare plugins and settings: comparing.md
      - Produce and consume during faults: workloads.md
      - Measure unclean election: unclean-election.md
      - Hunt for bugs in simulation: hunting.md
      - Run campaigns from Python: python-campaigns.md
  - Reference:
      - Fixtures: fixtures.md
      - ZooKeeper proxy: zk-proxy.md
      - Stub brokers: stub-brokers.md
      - Kafka clients and tools: clients.md
      - Kafka releases: kafka-releases.md
      - Containers: containers.md
      - Your service as nodes: your-service.md
      - A node's processes: service-processes.md
      - Links between your nodes: service-links.md
      - Plugins: extending.md
      - Plugin contracts: contracts.md
      - Campaign files: campaigns.md
      - Faults: faults.md
      - Invariants: invariants.md
      - Timed invariants: progress.md
      - Mutants: mutants.md
      - CI workflow: ci.md
      - Reports: report.md
      - Trends and new failures: trends.md
      - Run store: store.md
      - Spark clusters: spark.md
      - Command line: cli.md
      - Backends: backends.md
      - Environment variables: environment.md
      - Kafka settings: kafka-settings.md
      - Toxiproxy: toxiproxy.md
      - File formats: formats.md
      - Performance: performance.md
      - Glossary: glossary.md
  - Python API:
      - Fixtures: api/fixtures.md
      - Selectors and strategies: api/plugins.md
      - Testing plugins: api/testing.md
      - Faults: api/faults.md
      - Workloads: api/workloads.md
      - Invariants and mutants: api/invariants.md
      - Running campaigns: api/search.md
      - ZooKeeper: api/zookeeper.md
  - Explanation:
      - ZooKeeper sessions and kazoo states: zookeeper.md
      - The controller: controller.md
      - Replication: replication.md
      - Partition reassignment: reassignment.md
      - Fidelity to Kafka: fidelity.md
      - How faults are scheduled: scheduling.md
      - Architecture: architecture.md
  - Project:
      - Compatibility: compatibility.md
      - Contributing: contributing.md
      - Changelog: changelog.md
