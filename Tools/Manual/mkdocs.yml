# README.md explains how the manual is built. hooks.py adds the pages and the navigation.
site_name: Martlet
site_description: A Kafka-compatible event-streaming broker
site_url: !ENV [MANUAL_URL, "http://localhost:8000/"]
docs_dir: static
site_dir: ../../.build/manual
hooks: [hooks.py]
extra_css: [manual.css]

strict: true
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

theme:
  name: material
  font: false
  features:
    - content.code.copy
    - navigation.footer
    - navigation.sections
    - navigation.tabs
    - search.highlight
  palette:
    primary: black

plugins:
  - search:
      lang: [en, ko]
      # A dot within a word does not separate, so the name of a setting is one word.
      separator: '[\s\-,:;!?=\[\]()"/]+|\.(?!\w)'

markdown_extensions:
  - toc:
      permalink: true
  - pymdownx.highlight
  - pymdownx.superfences:
      custom_fences:
        - name: mermaid
          class: mermaid
          format: !!python/name:pymdownx.superfences.fence_code_format
