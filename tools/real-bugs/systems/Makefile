# Builds a server with one version of its library: `make target/redb-5.0.1`. The descriptions do that for the versions that they list.

# The version is added to a copy of the sources.
COPY_SOURCES = mkdir -p $@.sources && cp $^ $@.sources && cd $@.sources
# Without -trimpath, a build in another folder has another memory layout, and a seed gives another run.
GO_BUILD = CGO_ENABLED=0 go build -mod=mod -buildvcs=false -trimpath -o ../$(@F) .
GO_SERVER = go/server.go go/steps.go
RUST_MODULES = rust/http.rs rust/program.rs
CARGO_BUILD = cargo build --quiet --release --target-dir .

target/badger-%: badger/go.mod badger/main.go
	$(COPY_SOURCES) && go mod edit -require github.com/dgraph-io/badger/v4@v$* && $(GO_BUILD)
	touch $@

target/dragonboat-%: dragonboat/go.mod $(wildcard dragonboat/*.go)
	$(COPY_SOURCES) && go mod edit -require github.com/lni/dragonboat/v3@v$* && $(GO_BUILD)
	touch $@

target/bbolt-%: bbolt/go.mod $(wildcard bbolt/*.go) $(GO_SERVER)
	$(COPY_SOURCES) && go mod edit -require go.etcd.io/bbolt@v$* && $(GO_BUILD)
	touch $@

target/goleveldb-%: goleveldb/go.mod goleveldb/main.go
	$(COPY_SOURCES) && go mod edit -require github.com/syndtr/goleveldb@v$* && $(GO_BUILD)
	touch $@

# The application expects Litestream itself beside it, with the suffix `.cli`.
target/litestream-%: litestream/go.mod $(wildcard litestream/*.go)
	$(COPY_SOURCES) && go mod edit -require github.com/benbjohnson/litestream@v$* && $(GO_BUILD)
	cd $@.sources && CGO_ENABLED=0 go build -mod=mod -buildvcs=false -trimpath -o ../$(@F).cli github.com/benbjohnson/litestream/cmd/litestream
	touch $@

# raft-boltdb 2.3.1 needs a package that is missing from the metrics library of hashicorp/raft 1.8.
target/hashicorp-raft-1.8.%: GO_EDITS = -require github.com/hashicorp/raft-boltdb/v2@v2.3.0
target/hashicorp-raft-%: hashicorp-raft/go.mod hashicorp-raft/main.go hashicorp-raft/store.go
	$(COPY_SOURCES) && go mod edit -require github.com/hashicorp/raft@v$* $(GO_EDITS) && $(GO_BUILD)
	touch $@

target/nutsdb-%: nutsdb/go.mod nutsdb/main.go nutsdb/steps.go
	$(COPY_SOURCES) && go mod edit -require github.com/nutsdb/nutsdb@v$* && $(GO_BUILD)
	touch $@

target/pebble-%: pebble/go.mod $(wildcard pebble/*.go) $(GO_SERVER)
	$(COPY_SOURCES) && go mod edit -require github.com/cockroachdb/pebble/v2@v$* && $(GO_BUILD)
	touch $@

target/pogreb-%: pogreb/go.mod pogreb/main.go
	$(COPY_SOURCES) && go mod edit -require github.com/akrylysov/pogreb@v$* && $(GO_BUILD)
	touch $@

# The newest version needs Go 1.26.10. With one toolchain, all versions share the compiled dependencies.
target/prometheus-%: prometheus/go.mod $(wildcard prometheus/*.go)
	$(COPY_SOURCES) && export GOTOOLCHAIN=go1.27.3 && go get github.com/prometheus/prometheus/tsdb@v$* && $(GO_BUILD)
	touch $@

target/fjall-%: fjall/Cargo.toml fjall/main.rs fjall/steps.rs $(RUST_MODULES)
	$(COPY_SOURCES) && echo 'fjall = "=$*"' >> Cargo.toml && $(CARGO_BUILD)
	cp $@.sources/release/fjall-server $@

# The versions share a target folder, because the dependencies take minutes to compile.
target/openraft-%: openraft/Cargo.toml $(wildcard openraft/*.rs) $(RUST_MODULES)
	$(COPY_SOURCES) && echo 'openraft = { version = "=$*", features = ["serde", "storage-v2"] }' >> Cargo.toml
	cd $@.sources && echo 'openraft-macros = "=$*"' >> Cargo.toml && cargo build --quiet --release --target-dir ../openraft.build
	cp target/openraft.build/release/openraft-server $@

target/redb-%: redb/Cargo.toml redb/main.rs $(RUST_MODULES)
	$(COPY_SOURCES) && echo 'redb = "=$*"' >> Cargo.toml && $(CARGO_BUILD) $(if $(filter 4.%,$*),,--features compaction-modes)
	cp $@.sources/release/redb-server $@

# PySyncObj has no wheels, so `[install]` can't get it.
target/pysyncobj-%:
	python3 -m pip install --quiet --no-deps --target $@ pysyncobj==$*

# Nor have two dependencies of Patroni.
target/patroni-%:
	python3 -m pip install --quiet --disable-pip-version-check --target $@ 'patroni[etcd3,psycopg3]==$*'

target/postgresql-%:
	micromamba create --quiet --yes --prefix ./$@ --override-channels --channel conda-forge postgresql=$*

# The class archive shortens each start of the JVM.
JDK_CLASSES = $$(dirname $$(realpath $$(which java)))/../lib/classlist
JRAFT_JARS = server.jar jraft-*.jar bolt-*.jar netty-*.jar protobuf-*.jar disruptor-*.jar rocksdbjni-*.jar
target/jraft-%: jraft/pom.xml $(wildcard jraft/*.java)
	$(COPY_SOURCES) && mvn --quiet --batch-mode -Djraft.version=$* -DoutputDirectory=../$(@F) dependency:copy-dependencies
	javac -proc:none -XDstringConcat=inline -cp '$@/*' -d $@.sources/classes $(filter %.java,$^)
	mkdir -p $@.sources/classes/META-INF/services
	echo CoarseTimers > $@.sources/classes/META-INF/services/com.alipay.sofa.jraft.util.timer.RaftTimerFactory
	jar --create --file $@/server.jar -C $@.sources/classes .
	cd $@ && jar --extract --file rocksdbjni-*.jar librocksdbjni-linux64.so
	cp $(JDK_CLASSES) $@/classlist
	cd $@ && for jar in $(JRAFT_JARS); do jar --list --file $$jar; done | sed -n 's/\.class$$//p' >> classlist
	cd $@ && java -Xshare:dump -XX:SharedClassListFile=classlist -XX:SharedArchiveFile=classes.jsa -cp "$$PWD/*" > archive.log
	touch $@

# Ratis has many lambdas. The class archive can only store those that a warm-up run has used.
target/ratis-%: ratis/pom.xml $(wildcard ratis/*.java)
	rm -rf $@.sources $@/classes.jsa
	$(COPY_SOURCES) && mvn --quiet --batch-mode -Dratis.version=$* -DoutputDirectory=../$(@F) dependency:copy-dependencies
	javac -proc:none -XDstringConcat=inline -cp '$@/*' -d $@.sources/classes $(filter %.java,$^)
	jar --create --file $@/server.jar -C $@.sources/classes .
	sh ratis/java.sh $@ -XX:DumpLoadedClassList=$@/classlist WarmUp $@.sources/data 2> $@/warm-up.log
	cd $@ && java -Xshare:dump -XX:SharedClassListFile=classlist -XX:SharedArchiveFile=classes.jsa -cp "$$PWD/*" > archive.log
	touch $@

# `build` can't use the packages of `[install]`, so this rule needs micromamba.
target/rocksdb-%: rocksdb/main.cc $(wildcard rocksdb/*.h)
	test -d $@.env || micromamba create --quiet --yes --prefix ./$@.env --override-channels --channel conda-forge rocksdb=$* nlohmann_json=3.12
	$(CXX) -std=c++20 -O1 -pthread -isystem $@.env/include $< -o $@ -L$@.env/lib -lrocksdb -Wl,-rpath,'$$ORIGIN/$(@F).env/lib'

target/river-%: river/go.mod river/main.go river/jobs.go
	$(COPY_SOURCES) && go mod edit -require github.com/riverqueue/river@v$* -require github.com/riverqueue/river/riverdriver/riverpgxv5@v$* && $(GO_BUILD)
	touch $@

# Node.js starts much faster with one file than with hundreds of modules.
target/bullmq-%: bullmq/package.json bullmq/server.js
	$(COPY_SOURCES) && npm install --silent --no-audit --no-fund --ignore-scripts --save-exact bullmq@$*
	cd $@.sources && npx esbuild server.js --bundle --platform=node --log-level=error --external:msgpackr-extract --outfile=../$(@F)

target/pg-boss-%: pg-boss/package.json pg-boss/server.js
	$(COPY_SOURCES) && npm install --silent --no-audit --no-fund --ignore-scripts --save-exact pg-boss@$*
	cd $@.sources && npx esbuild server.js --bundle --platform=node --log-level=error --external:pg-native --outfile=../$(@F)

# A warm-up lists the classes for the archive, including those of lambdas.
target/h2-%: h2/pom.xml $(wildcard h2/*.java)
	$(COPY_SOURCES) && mvn --quiet --batch-mode -Dh2.version=$* -DoutputDirectory=../$(@F) dependency:copy-dependencies
	javac -proc:none -XDstringConcat=inline -cp '$@/*' -d $@.sources/classes $(filter %.java,$^)
	jar --create --file $@/server.jar -C $@.sources/classes .
	cd $@.sources && rm -f store.* && java -XX:TieredStopAtLevel=1 -XX:DumpLoadedClassList=classlist -cp '../$(@F)/*' Server warm-up
	cd $@ && java -Xshare:dump -XX:SharedClassListFile=../$(@F).sources/classlist -XX:SharedArchiveFile=classes.jsa -cp "$$PWD/*" > archive.log
	touch $@
