// ../Makefile adds hashicorp/raft in the selected version.
module server

go 1.24

require github.com/hashicorp/raft-boltdb/v2 v2.3.1
