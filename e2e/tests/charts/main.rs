//! The charts and releases, from outside: renders as recorded, lint, schemas and security, READMEs
//! as the comments say, alerts and dashboards as promtool reads them, the files of a release, and
//! the JSON Schemas for editors. Needs helm and kubectl (`e2e/install/tools.sh helm kubectl`),
//! promtool (Debian's prometheus) and `e2e/install/python_tools.sh checkers`.

mod alerts;
mod artifact_hub;
mod checkers;
mod kustomize;
mod readme;
mod release;
mod renders;
mod schemas;
mod tool;
