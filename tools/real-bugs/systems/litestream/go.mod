// ../Makefile adds Litestream in the selected version.
module server

go 1.26.0

// With the same basic packages, all versions share most of the build cache.
require (
	golang.org/x/crypto v0.60.0
	golang.org/x/net v0.64.0
	golang.org/x/sync v0.25.0
	golang.org/x/sys v0.50.0
	golang.org/x/text v0.44.0
	google.golang.org/grpc v1.83.2
)
