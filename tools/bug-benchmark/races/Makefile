# Builds one server for each race, optimized and with debug information: `make target/lock-order`.

SHARED = ../../real-bugs/systems
C_FLAGS = -O2 -g -Wall -Wextra -pthread
SOURCES = $(wildcard c/*.c c/*.cpp rust/*.rs go/*.go python/*.py)
RACES = $(filter-out server,$(basename $(notdir $(SOURCES))))

.PHONY: all
all: $(RACES:%=target/%) target/server.o target/server.py target/small_http.py

target:
	mkdir -p $@

target/server.o: c/server.c c/server.h | target
	$(CC) $(C_FLAGS) -c $< -o $@

target/%: c/%.c target/server.o
	$(CC) $(C_FLAGS) $^ -o $@

target/%: c/%.cpp target/server.o
	$(CXX) -std=c++17 $(C_FLAGS) $^ -o $@

target/%: rust/%.rs rust/server.rs $(SHARED)/rust/http.rs | target
	rustc --edition 2024 -O -g $< -o $@

target/%: go/%.go go/server.go | target
	CGO_ENABLED=0 go build -o $@ $^
	touch $@

target/%: python/%.py target/server.py target/small_http.py
	install $< $@

target/server.py: python/server.py | target
	cp $< $@

target/small_http.py: $(SHARED)/python/small_http.py | target
	cp $< $@
