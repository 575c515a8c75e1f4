"""What all Python programs of e2e use to run kapacitord and its surroundings.

member, influxd             the programs under test
process, config, ports      how they are started, configured and given free ports
receiver, socket_receivers  fake receivers of alerts: HTTP; TCP, UDP and SMTP
network, kubernetes         where they run: hosts whose links can be cut, or a Kubernetes
cgroup                      limits of CPU and memory
api                         HTTP requests
checks                      what must be true, now or before the deadline

A member gets addresses and paths from here. Any other option is set by the test that is about it.

Each folder of programs has a link to this one, so that a program runs by its path, with nothing to
install. Only the standard library is used. The harness for tests in Rust is e2e/src.
"""
