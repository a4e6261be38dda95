package state_test

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
)

// Recorded logs must replay in every later version with the same results, records and state. Never
// regenerate them: a change to Apply that breaks them breaks every running federation. Only the
// snapshots' digests may change, and only when the snapshot format changes.
// testdata/logs/README.md describes the logs and their format.
func TestAnOldLogReplays(t *testing.T) {
	for _, pattern := range []string{"testdata/*.log", "testdata/logs/*.log.gz"} {
		for _, file := range listLogs(t, pattern) {
			t.Run(filepath.Base(file), func(t *testing.T) {
				t.Parallel()
				s := replayed(t, file)
				if summary(t, restarted(t, s)) != summary(t, s) {
					t.Error("a restart from a snapshot changes the last state")
				}
			})
		}
	}
}

func listLogs(t *testing.T, pattern string) []string {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("no logs match %s: %v", pattern, err)
	}
	return files
}

// replayed returns the state at the end of a recorded log. It checks the answer to each entry, and
// each summary on the way.
func replayed(t *testing.T, file string) *state.State {
	t.Helper()
	s := state.New()
	checked := uint64(0)
	for rest := readLog(t, file); rest != ""; {
		if strings.HasPrefix(rest, "records ") {
			got := summary(t, s)
			if !strings.HasPrefix(rest, got) {
				t.Fatalf("after entry %d:\n%swant\n%.*s", s.Index, got, len(got), rest)
			}
			rest = rest[len(got):]
			checked = s.Index
			continue
		}
		var line string
		line, rest, _ = strings.Cut(rest, "\n")
		e, answer := parseEntry(t, line)
		next, refused := e.apply(s)
		if answerOf(refused) != answer {
			t.Fatalf("entry %d: %s, it was %s", e.index, text(refused), answer)
		}
		s = next
	}
	if checked != s.Index || s.Index < 40 {
		t.Fatalf("the log ends at entry %d, and its last summary follows entry %d", s.Index, checked)
	}
	return s
}

// restarted returns the state with which a coordinator starts after it has saved a snapshot of s.
func restarted(t *testing.T, s *state.State) *state.State {
	t.Helper()
	var file bytes.Buffer
	if err := s.Write(&file); err != nil {
		t.Fatal(err)
	}
	s, err := state.Read(&file)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func readLog(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if filepath.Ext(file) != ".gz" {
		return string(b)
	}
	r, err := gzip.NewReader(bytes.NewReader(b))
	if err != nil {
		t.Fatal(err)
	}
	b, err = io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func parseEntry(t *testing.T, line string) (e entry, answer string) {
	t.Helper()
	// The command is cut off first, because Sscanf is slow on long words.
	head, command, _ := strings.CutLast(strings.TrimSpace(line), " ")
	_, err := fmt.Sscanf(head, "%d %d %s", &e.index, &e.term, &answer)
	if err == nil {
		e.data, err = base64.StdEncoding.DecodeString(command)
	}
	if err != nil {
		t.Fatalf("line %.40q: %v", line, err)
	}
	return e, answer
}

func answerOf(refused error) string {
	if refused != nil {
		return "refused"
	}
	return "ok"
}

func summary(t *testing.T, s *state.State) string {
	t.Helper()
	return fmt.Sprintf("records %d root %x\nsnapshot %x\n",
		s.Log.Size(), s.Log.Root(), sha256.Sum256([]byte(snap(t, s))))
}

// With CHOIR_TEST_REWRITE=1, this test turns each draft in testdata/logs into a recorded log. The
// draft NAME.draft lists entries without summaries, or names a transcript as "include STORY".
func TestDraftsAreRecorded(t *testing.T) {
	drafts, err := filepath.Glob("testdata/logs/*.draft")
	if err != nil {
		t.Fatal(err)
	}
	if len(drafts) > 0 && !tier.Rewrite() {
		t.Fatalf("record %v with CHOIR_TEST_REWRITE=1", drafts)
	}
	for _, draft := range drafts {
		var entries []entry
		for line := range strings.Lines(readLog(t, draft)) {
			if story, ok := strings.CutPrefix(line, "include "); ok {
				entries = append(entries, load(t, strings.TrimSpace(story)).entries(t)...)
				continue
			}
			e, _ := parseEntry(t, line)
			entries = append(entries, e)
		}
		recordLog(t, strings.TrimSuffix(draft, ".draft")+".log.gz", entries)
		if err := os.Remove(draft); err != nil {
			t.Fatal(err)
		}
	}
}

// recordLog writes a new log, and never replaces one. The state forgets old rounds and why a run
// lost, so a summary follows each entry that may have decided something.
func recordLog(t *testing.T, file string, entries []entry) {
	t.Helper()
	var log bytes.Buffer
	s := state.New()
	for i, e := range entries {
		next, refused := e.apply(s)
		s = next
		fmt.Fprintln(&log, e.index, e.term, answerOf(refused), base64.StdEncoding.EncodeToString(e.data))
		c, _ := state.DecodeCommand(e.data) // a malformed command is refused
		decides := refused == nil && (c.GetCloseRound() != nil || c.GetPublishRelease() != nil)
		if decides || i == len(entries)-1 {
			log.WriteString(summary(t, s))
		}
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	w := gzip.NewWriter(f)
	_, err = log.WriteTo(w)
	if err := errors.Join(err, w.Close(), f.Close()); err != nil {
		t.Fatal(err)
	}
}
