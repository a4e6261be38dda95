package simulate

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"

	"choir.example/internal/job/trainer"
	"choir.example/simulate/federation"
)

// sentUpdate is one line of a sentLog file. It describes an update that a node sends.
type sentUpdate struct {
	Round     int    `json:"round"`
	Node      string `json:"node"`
	Bytes     int64  `json:"bytes"`     // size of the payload
	Saturated int64  `json:"saturated"` // number of coordinates outside the quantisation range

	Trained trainer.ExactMetrics `json:"trained,omitzero"` // an external trainer's metrics
}

// sentLog records the updates that nodes have sent in rounds that are still open, so that a resumed
// run can still report their sizes. It has one entry per node and round, even if a node sends
// repeatedly. Each entry is written before its update is sent. The file is not synced to disk.
type sentLog struct {
	mu     sync.Mutex // guards the fields below
	file   *os.File   // nil if the run is not persisted
	rounds map[int]map[string]sentUpdate
	err    error // first write error
}

// openSentLog opens the log of sent updates for appending. It loads the entries whose round number
// is greater than `after`. If path is empty, the log is kept in memory only.
func openSentLog(path string, after int) (*sentLog, error) {
	l := &sentLog{rounds: map[int]map[string]sentUpdate{}}
	if path == "" {
		return l, nil
	}
	b, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the log of sent updates: %w", err)
	}
	whole := 0
	for line := range bytes.Lines(b) {
		var u sentUpdate
		if json.Unmarshal(line, &u) != nil || !bytes.HasSuffix(line, []byte("\n")) {
			break // this line was truncated by an interruption
		}
		whole += len(line)
		if u.Round > after {
			l.remember(u)
		}
	}
	if l.file, err = os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600); err == nil {
		// Remove any incomplete last line. Truncate the file by its path, because Windows cannot
		// truncate through a handle that was opened for appending.
		err = os.Truncate(path, int64(whole))
	}
	if err != nil {
		return nil, fmt.Errorf("write the log of sent updates: %w", err)
	}
	return l, nil
}

// remember stores an update in memory and reports whether it is new.
func (l *sentLog) remember(u sentUpdate) bool {
	if l.rounds[u.Round] == nil {
		l.rounds[u.Round] = map[string]sentUpdate{}
	}
	_, known := l.rounds[u.Round][u.Node]
	if !known {
		l.rounds[u.Round][u.Node] = u
	}
	return !known
}

// add records an update that is about to be sent.
func (l *sentLog) add(u sentUpdate) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.remember(u) || l.file == nil {
		return
	}
	line, err := json.Marshal(u)
	if err == nil {
		_, err = l.file.Write(append(line, '\n'))
	}
	if err != nil && l.err == nil {
		l.err = fmt.Errorf("write the log of sent updates: %w", err)
	}
}

// nodes returns the nodes that have sent an update in a round, or are about to.
func (l *sentLog) nodes(round int) map[string]bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := map[string]bool{}
	for node := range l.rounds[round] {
		all[node] = true
	}
	return all
}

// reports returns the training metrics of a round's counted updates.
func (l *sentLog) reports(round int, counted []participant) (all []trainer.ExactMetrics) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range counted {
		all = append(all, l.rounds[round][p.name].Trained)
	}
	return all
}

// finishRound returns two totals over the updates that a finished round aggregated: their size in
// bytes, and the number of coordinates outside the quantisation range. It then removes the round
// from memory.
func (l *sentLog) finishRound(round int, counted []participant) (sent, saturated int64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return 0, 0, l.err
	}
	all := l.rounds[round]
	delete(l.rounds, round)
	known := 0
	for _, p := range counted {
		if u, ok := all[p.name]; ok {
			sent, saturated, known = sent+u.Bytes, saturated+u.Saturated, known+1
		}
	}
	if known != len(counted) {
		return 0, 0, fmt.Errorf("%d updates were counted, but only %d have a recorded size, which can "+
			"happen after a power cut: %w", len(counted), known, federation.ErrFederation)
	}
	return sent, saturated, nil
}

func (l *sentLog) close() error {
	if l.file == nil {
		return nil
	}
	return l.file.Close()
}
