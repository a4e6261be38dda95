package simulate

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"

	"choir.example/simulate/federation"
)

// sentUpdate is a line of sentLog's file: an update that a node sends.
type sentUpdate struct {
	Round     int    `json:"round"`
	Node      string `json:"node"`
	Bytes     int64  `json:"bytes"`     // size of the payload
	Saturated int64  `json:"saturated"` // coordinates outside the grid
}

// sentLog remembers which updates were sent until their round is closed, once per node and round,
// however often a node sends. It writes a line before the first byte of the update leaves, so the
// costs of all updates that count are known after an interruption. It does not sync.
type sentLog struct {
	mu     sync.Mutex // guards the fields below
	file   *os.File   // nil if nothing outlives the process
	rounds map[int]map[string]sentUpdate
	err    error // first write error
}

// openSentLog reads the lines of rounds after one, and appends to them. Without a path it keeps
// nothing.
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
			break // an interruption cut this line off
		}
		whole += len(line)
		if u.Round > after {
			l.remember(u)
		}
	}
	if l.file, err = os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600); err == nil {
		err = os.Truncate(path, int64(whole)) // Windows cannot do so through a file that appends
	}
	if err != nil {
		return nil, fmt.Errorf("write the log of sent updates: %w", err)
	}
	return l, nil
}

// remember remembers an update and reports whether it is new.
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

// add notes an update that is about to be sent.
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

// finishRound returns the sums for the counted updates of a round that is over, and forgets the
// round.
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
		return 0, 0, fmt.Errorf("%d updates count, but the sizes of only %d are known, as after a "+
			"power cut: %w", len(counted), known, federation.ErrFederation)
	}
	return sent, saturated, nil
}

func (l *sentLog) close() error {
	if l.file == nil {
		return nil
	}
	return l.file.Close()
}
