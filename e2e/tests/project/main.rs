//! What users and the architecture rely on: layers, links, signing, stored formats and generated
//! files. These tests look only at files in Git, and start no server.

mod docs;
mod example_rules;
mod files;
mod layers;
mod metrics;
mod signing;
mod stored_formats;
mod tidy;
