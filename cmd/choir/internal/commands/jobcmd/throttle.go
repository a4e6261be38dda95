package jobcmd

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// throttle limits a series of lines to one per stragglerInterval. It prints the newest line late
// instead of dropping it, because the next one may be hours away.
type throttle struct {
	mu   sync.Mutex // guards the fields and the output
	next time.Time  // earliest time of the next line
	held string
}

// holds reports whether line is early, and if so prints it when it is due. The caller holds t.mu.
func (t *throttle) holds(out io.Writer, line string) bool {
	wait := time.Until(t.next)
	if wait <= 0 {
		t.next, t.held = time.Now().Add(stragglerInterval), ""
		return false
	}
	t.held = line
	time.AfterFunc(wait, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.held == line && !t.holds(out, line) {
			fmt.Fprintln(out, line)
		}
	})
	return true
}

// stop discards the line that is being held.
func (t *throttle) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.held = ""
}
