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
  - Quick start: index.md
  - Requirements: requirements.md
  - Test your own service in ten minutes: your-service.md
  - Use:
      - Fixtures: fixtures.md
      - Faults between your program and ZooKeeper: zk-proxy.md
      - "Stub brokers: testing a controller alone": stub-brokers.md
      - Kafka's own clients and tools: clients.md
      - Releases of Kafka: kafka-releases.md
      - Nodes in containers: containers.md
      - Campaign files: campaigns.md
      - Faults: faults.md
      - Reassigning partitions: reassignment.md
      - Kafka's settings: kafka-settings.md
      - Invariants: invariants.md
      - Two that believe that they lead: leaders.md
      - Simulated time and hunting: hunting.md
      - Mutants: mutants.md
      - Reading a report: report.md
      - The command line: cli.md
      - In CI: ci.md
  - Understand:
      - The controller: controller.md
      - How faithful it is: fidelity.md
      - ZooKeeper sessions and kazoo states: zookeeper.md
      - Toxiproxy: toxiproxy.md
      - File formats: formats.md
      - Architecture: architecture.md
      - Glossary: glossary.md
  - Extend:
      - A selector, a strategy, a fault, an invariant: extending.md
      - Compatibility: compatibility.md
      - Contributing: contributing.md
  - Changes: changelog.md
