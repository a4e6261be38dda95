package cluster

import (
	"errors"
	"log/slog"
	"path/filepath"

	"choir.example/coordinator/internal/disk"
	"choir.example/internal/state"
	"choir.example/privacy/seal"
	"github.com/hashicorp/raft"
)

// CreateLogFromState creates a Raft log that starts with a snapshot of the state s. The coordinator
// given by `self` is the only voter.
func CreateLogFromState(
	path string, self Voter, term uint64, log *slog.Logger, box *seal.Box, s *state.State,
) (err error) {
	g := &disk.Gate{}
	store, err := openLog(filepath.Join(path, LogFile), box.Sub("raft"), g)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	snaps, err := openSnapshots(path, box, log)
	if err != nil {
		return err
	}
	if err := restrictToOwner(snaps.Dir); err != nil {
		return err
	}
	snaps.gate, snaps.logs = g, store
	address := raft.ServerAddress(self.Address)
	alone := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(self.Name),
		Address: address}}}
	// Creating a snapshot requires a transport, but only to encode the voter's address. An
	// in-memory transport is enough.
	_, transport := raft.NewInmemTransport(address)
	sink, err := snaps.Create(raft.SnapshotVersionMax, s.Index, term, alone, s.Index,
		transport)
	if err != nil {
		return err
	}
	if err := (fsmSnapshot{s}).Persist(sink); err != nil {
		return err
	}
	return store.SetUint64([]byte(keyTerm), term)
}
