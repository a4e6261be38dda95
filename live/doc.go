// Package live holds tests only: they build the choir binary, start it as real processes from the
// files in deploy/local, kill and break them as the world does, and look at what they print. They
// know the program as a stranger does, by its commands, files and documents; of the packages they
// use the reader of audit bundles alone.
//
//	go test ./live                                       what runs each time
//	go test ./live -run TestLeaderKilled -kills 20 -v    one of the longer proofs; results in docs/explanation/measurements.md
//	go test ./live -run TestKubernetes -kubernetes -v    what deploy/kubernetes describes, as processes
//	go test ./live -run TestMixedVersions -old BINARY    a federation is upgraded from an earlier binary while it trains
//	go test ./live -run TestMixedProcessors -arm64 BINARY -arm BINARY    ARM nodes under qemu
package live
