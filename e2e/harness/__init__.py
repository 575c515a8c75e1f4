"""What all Python programs of e2e use to run kapacitord and its surroundings."""
