package cluster

import (
	"errors"
	"fmt"
	"path/filepath"

	"choir.example/coordinator/internal/disk"
	"choir.example/privacy/seal"

	"github.com/hashicorp/raft"
)

// ReadCommands returns the entries that hold commands in the Raft log of a stopped coordinator. It
// changes no file, and fails if a snapshot has replaced the first entries.
func ReadCommands(dir string, box *seal.Box) (commands []raft.Log, err error) {
	s := &LogStore{Gate: &disk.Gate{}, path: filepath.Join(dir, LogFile), box: box.Sub("raft")}
	if err := s.openFile(true, s.verify); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	last, err := s.LastIndex()
	if err != nil {
		return nil, err
	}
	for index := uint64(1); index <= last; index++ {
		var entry raft.Log
		if err := s.GetLog(index, &entry); err != nil {
			return nil, fmt.Errorf("read entry %d of %s: %w", index, s.path, err)
		}
		if entry.Type == raft.LogCommand {
			commands = append(commands, entry)
		}
	}
	return commands, nil
}
