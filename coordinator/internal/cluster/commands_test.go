package cluster

import (
	"errors"
	"path/filepath"
	"testing"

	"choir.example/coordinator/internal/disk"
	"choir.example/coordinator/internal/fixture"

	"github.com/hashicorp/raft"
)

func TestOnlyAWholeLogIsReadAsCommands(t *testing.T) {
	entries := []*raft.Log{
		{Index: 1, Term: 1, Type: raft.LogConfiguration},
		{Index: 2, Term: 3, Type: raft.LogCommand, Data: []byte("genesis")},
		{Index: 3, Term: 4, Type: raft.LogNoop},
	}
	read := func(entries []*raft.Log) ([]raft.Log, error) {
		dir := t.TempDir()
		box := fixture.NewBox(t)
		s, err := openLog(filepath.Join(dir, LogFile), box.Sub("raft"), &disk.Gate{})
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(s.StoreLogs(entries), s.Close()); err != nil {
			t.Fatal(err)
		}
		return ReadCommands(dir, box)
	}
	got, err := read(entries)
	if err != nil || len(got) != 1 || got[0].Index != 2 || string(got[0].Data) != "genesis" {
		t.Errorf("got %+v and %v, want only entry 2", got, err)
	}
	if _, err := read(entries[1:]); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("a log without its first entry: %v", err)
	}
}
