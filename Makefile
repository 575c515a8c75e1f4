# Targets for users and CI; `make` lists them. `test` and `demo` don't change the system; the
# others install their own prerequisites.
SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

BUILDS   := $(or $(CARGO_TARGET_DIR),target)
# The Rust target of the static programs, which go into images and packages.
TARGET    = $(shell release/target.sh)
# The Cargo profile of optimised builds. `make e2e bench PROFILE=dist` tests the binaries that
# `make release` publishes.
export PROFILE = release
release: PROFILE = dist
RELEASE   = $(BUILDS)/$(TARGET)/$(PROFILE)
# Where `cargo build` puts the programs. They are native, unless CARGO_BUILD_TARGET is set.
DEBUG     = $(BUILDS)/$(addsuffix /,$(CARGO_BUILD_TARGET))debug
ARCHS    ?= amd64 arm64
IMAGES   := kapacitord kapacitor-operator
# The full name of an image. Without REGISTRY, it is the one that the operator's chart expects,
# which no public registry can serve.
image     = $(or $(REGISTRY),localhost)/$(1):$(shell release/version.sh)

# These put debug programs into images, so they share one static build.
test-all e2e kube-up: export CARGO_BUILD_TARGET = $(TARGET)

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "%-14s%s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: setup
setup: ## install the Debian packages that the end-to-end tests need; not required for building
	@e2e/install/packages.sh --tests

.PHONY: compiler static-compiler cross-compiler
compiler:
	@e2e/install/packages.sh
static-compiler:
	@e2e/install/packages.sh --static
cross-compiler:
	@e2e/install/packages.sh --static python3-venv

.PHONY: programs
programs: static-compiler ## build optimised static binaries; PROFILE=dist builds them as `make release` does
	@release/programs.sh

.PHONY: images
images: ## build the server and operator images with Docker, for this machine's architecture; REGISTRY=HOST/PATH sets their prefix
	for name in $(IMAGES); do docker build --target $$name --tag $(call image,$$name) . || exit; done

.PHONY: kind-images
kind-images: images ## build the images and load them into kind; KIND_CLUSTER_NAME selects the cluster
	kind load docker-image $(foreach name,$(IMAGES),$(call image,$(name)))

.PHONY: package
package: cross-compiler ## build Debian packages in target/packages; ARCHS="amd64 arm64" (both by default)
	@for arch in $(ARCHS); do programs=$$(release/programs.sh $$arch); daemon/package/build.sh "$$programs" target/packages $$arch; done

.PHONY: release
release: cross-compiler ## set VERSION=X.Y.Z everywhere and build the release artifacts in target/release-X.Y.Z; ARCHS as above
	@release/version.sh "$(VERSION)"
	@for arch in $(ARCHS); do folder=$$(release/programs.sh $$arch); programs+=("$$arch=$$folder"); done; release/assemble.sh target/release-$(VERSION) "$${programs[@]}"
	@echo "The release is in target/release-$(VERSION). Next: make publish REGISTRY=HOST/PATH"

.PHONY: publish
publish: ## push the release's images and charts to REGISTRY=HOST/PATH, sign them, and print the install commands
	@release/publish.sh "$(REGISTRY)"

.PHONY: demo
demo: ## run a three-member demo until Ctrl-C; EXIT=1 exits after its checks; INFLUX=1 requires InfluxDB, INFLUX=0 skips it
	cargo build --bin kapacitord --bin kapacitor --bin kapacitorctl
	@e2e/demo/demo.py --programs $(DEBUG) $(if $(filter 0,$(INFLUX)),--no-influx,$(if $(INFLUX),--influx)) $(if $(EXIT),--exit)

.PHONY: demo-arm64
demo-arm64: cross-compiler ## run the demo with the cross-compiled arm64 binaries, under QEMU
	@e2e/install/packages.sh qemu-user-static
	@programs=$$(release/programs.sh arm64); e2e/demo/demo.py --programs "$$(e2e/wrappers/emulated.sh "$$programs")" --exit

.PHONY: kube-demo
kube-demo: $(if $(KUBECONFIG),,programs) ## run a demo of the operator on a local one-node Kubernetes cluster, or on the cluster in KUBECONFIG
	@e2e/demo/kube.py --programs $(RELEASE)

.PHONY: test
test: ## run the tests that need only Rust, a C compiler and Python
	cargo test --no-fail-fast -- --skip ::slow::

.PHONY: lint
lint: ## check formatting and run the linters
	@e2e/run/test_all.sh lint

.PHONY: test-all
test-all: static-compiler ## run `test`, the linters, and tests with InfluxDB, injected failures, a browser and Kubernetes; PART=list lists the parts
	@e2e/run/test_all.sh $(PART)

.PHONY: deny
deny: ## check dependencies for known vulnerabilities, licences and sources (deny.toml); needs github.com
	cargo install --quiet --locked --root target/tools cargo-deny@0.19.0
	target/tools/bin/cargo-deny --locked check

.PHONY: test-release
test-release: ## after `make release`: publish to a local registry, and install from it on a real Kubernetes cluster
	@e2e/run/release.sh

.PHONY: soak
soak: ## before a release: slow tests, load, injected failures and new seeds; PART=NAME runs one part, PART=list lists them
	@e2e/run/soak.sh $(PART)

.PHONY: e2e
e2e: programs ## run the scenarios on a real multi-node Kubernetes cluster, then test the images and the demo
	@e2e/kube/run.sh $(RELEASE)
	@e2e/containers/run.sh $(RELEASE)
	@env -u KUBECONFIG e2e/demo/kube.py --programs $(RELEASE)

.PHONY: bench
bench: ## run the benchmarks of docs/benchmarks.md; PART as for soak; UPDATE=1 records the counts
	@e2e/bench/bench.sh $(PART)

.PHONY: kube-bench
kube-bench: programs ## benchmark the operator on a real Kubernetes cluster (memory, latency, idle writes)
	@e2e/bench/kube.py --programs $(RELEASE)
	@e2e/bench/resources.py --programs $(RELEASE)

.PHONY: mutants
mutants: compiler ## mutation-test deduplication and gossip: the tests must catch 90% of the mutants; PART=1/4 runs every fourth
	@e2e/run/mutants.sh $(or $(PART),1/1)

.PHONY: model
model: compiler ## check every order in which members are added and removed: up to five minutes per configuration, and 3 GB of memory or more
	@MODEL="$(MODEL)" cargo test -p member --lib all_configurations -- --ignored --nocapture

.PHONY: fuzz
fuzz: compiler ## fuzz every decoder of untrusted input for 10 minutes each; FUZZ_SECONDS=30 for a quick run
	@e2e/run/fuzz.sh $(or $(FUZZ_SECONDS),600)

.PHONY: generated
generated: ## regenerate crds/, schemas/, chart copies, renders and READMEs, sample configuration
	e2e/install/tools.sh helm
	UPDATE=1 cargo test --quiet --lib --test project --test charts generated

.PHONY: docs
docs: ## build the docs into a site with search, in target/docs/site
	@docs/build.py

.PHONY: pictures
pictures: ## run the browser tests, and update the screenshots in docs/pictures
	@e2e/install/packages.sh --browser
	cargo build --quiet
	UPDATE=1 e2e/browser/run.sh $(DEBUG)

.PHONY: kube-up kube-down
kube-up: static-compiler ## start a one-node Kubernetes cluster for experiments, with the operator and an InfluxDB (state below e2e/kube)
	cargo build --quiet
	e2e/install/kubernetes.sh helm && e2e/kube/play.sh $(DEBUG)
kube-down: ## stop that cluster
	e2e/kube/down.sh
