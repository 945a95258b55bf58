// ../Makefile adds Prometheus in the selected version.
// The files that import it have the build tag `prometheus`, so that tools/lint does not compile its 700 packages.
module server

go 1.26
