# Zensical's configuration. internal/gen/site adds the navigation, and writes the result to bin/site-source.
# There is no repo_url, because the theme would then call GitHub's API from every page.
site_name: redeliver
site_url: !ENV [SITE_URL, "http://localhost:8000/"]
docs_dir: pages
site_dir: site
extra_css: [site.css]
copyright: <a href="https://github.com/redeliver/terraform-provider-redeliver">Source on GitHub</a>
validation:
  invalid_links: true
  invalid_link_anchors: true
theme:
  custom_dir: overrides
  font: false # the reader's fonts instead of Google's
  icon: { logo: lucide/repeat }
  features: [content.code.copy, navigation.footer, navigation.path]
  palette:
    - { media: "(prefers-color-scheme: light)", scheme: default }
    - { media: "(prefers-color-scheme: dark)", scheme: slate }
markdown_extensions:
  - sane_lists
  - tables
  - pymdownx.highlight:
      extend_pygments_lang: # the lexer for HCL takes all from a line's first quote to its last as one string
        - { name: hcl, lang: ruby }
        - { name: terraform, lang: ruby }
  - pymdownx.superfences
  - pymdownx.magiclink
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify { kwds: { case: lower } } # as on GitHub
