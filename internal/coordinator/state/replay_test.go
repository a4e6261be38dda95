package state_test

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"os"
	"strings"
	"testing"

	"choir.example/internal/coordinator/state"
	"choir.example/internal/testutil/tier"
)

// recorded lists old logs, which must replay in every later version with the same results, records
// and state. Each line holds an entry's index and term, "ok" or "refused", and the command. Never
// regenerate these files: a change to Apply that breaks them breaks every running federation. Only
// the last line, the snapshot's digest, may change, and only when the snapshot format changes. Each
// file is named after the transcript that it was recorded from.
var recorded = map[string]string{
	"testdata/v1.log":            "job",
	"testdata/v1-algorithm.log":  "algorithm",
	"testdata/v1-control.log":    "control",
	"testdata/v1-epochs.log":     "epochs",
	"testdata/v1-membership.log": "membership",
	"testdata/v1-revocation.log": "revocation",
	"testdata/v1-roots.log":      "roots",
	"testdata/v1-selection.log":  "selection",
	"testdata/v1-withheld.log":   "withheld",
	"testdata/v2-ledger.log":     "ledger",
	"testdata/v2-protocol.log":   "protocol",
	"testdata/v3-rosters.log":    "rosters",
	"testdata/v4-query.log":      "query",
	"testdata/v4-weights.log":    "weights",
	"testdata/v5-standing.log":   "standing",
	"testdata/v7-address.log":    "joinaddress",
	"testdata/v7-backtest.log":   "backtest",
}

func TestAnOldLogReplays(t *testing.T) {
	for file, story := range recorded {
		t.Run(story, func(t *testing.T) { replayLog(t, file, story) })
	}
}

func replayLog(t *testing.T, file, story string) {
	if _, err := os.Stat(file); tier.Rewrite() && err != nil {
		recordLog(t, file, story)
	}
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	s, want := state.New(), ""
	lines := bufio.NewScanner(bytes.NewReader(b))
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var e entry
		var answer, data string
		if _, err := fmt.Sscanf(lines.Text(), "%d %d %s %s", &e.index, &e.term, &answer,
			&data); err != nil {
			want += lines.Text() + "\n"
			continue
		}
		if e.data, err = base64.StdEncoding.DecodeString(data); err != nil {
			t.Fatal(err)
		}
		next, refused := e.apply(s)
		if (refused == nil) != (answer == "ok") {
			t.Fatalf("entry %d: %s, it was %s", e.index, text(refused), answer)
		}
		s = next
	}
	if got := summary(t, s); got != want || s.Index < 40 {
		t.Errorf("after %d entries:\n%swant\n%s", s.Index, got, want)
	}
}

func summary(t *testing.T, s *state.State) string {
	t.Helper()
	return fmt.Sprintf("records %d root %x\nsnapshot %x\n",
		s.Log.Size(), s.Log.Root(), sha256.Sum256([]byte(snap(t, s))))
}

func recordLog(t *testing.T, file, story string) {
	t.Helper()
	var w strings.Builder
	s := state.New()
	for _, e := range load(t, story).entries(t) {
		next, refused := e.apply(s)
		answer := "ok"
		if refused != nil {
			answer = "refused"
		}
		fmt.Fprintln(&w, e.index, e.term, answer, base64.StdEncoding.EncodeToString(e.data))
		s = next
	}
	if err := os.WriteFile(file, []byte(w.String()+summary(t, s)), 0o644); err != nil {
		t.Fatal(err)
	}
}
