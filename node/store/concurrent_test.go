package store

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
)

// Imports, feedback, deletions, backups and reads can run concurrently. Each sees only complete
// imports, and nothing is lost.
func TestConcurrentUse(t *testing.T) {
	s := toyStore(t, t.TempDir(), 0)
	lock, unlock := nodetest.LockPair(t)
	var wg sync.WaitGroup
	sizes := []int{0, 1000, 30_000} // the largest size spans many blocks
	for i, size := range sizes {
		wg.Go(func() {
			for k := range 4 {
				csv := nodetest.CSV(size + 100*k + 1)
				done, err := s.Import(t.Context(), strings.NewReader(csv),
					Source{Name: "a.csv", Part: Train, Exports: ExportsRows,
						CSV: readers.CSV{AsIs: true}})
				if err != nil {
					t.Error(err)
				}
				if k%2 == 1 {
					if _, err := s.Delete(done.Import.ID); err != nil {
						t.Error(err)
					}
				}
				addExample(t, s, fmt.Sprint(i, k), schemas.Row{1, 1, 0, 1, 1})
			}
		})
	}
	var backups [][]byte
	wg.Go(func() {
		for range 4 {
			var out bytes.Buffer
			if err := s.Backup(t.Context(), &out, lock, nil); err == nil {
				backups = append(backups, out.Bytes())
			} else if !strings.Contains(err.Error(), "deleted while they were being read") {
				t.Error(err)
			}
		}
	})
	wg.Go(func() {
		for range 20 {
			if _, err := s.Rows(Train); err != nil {
				t.Error(err)
			}
		}
	})
	wg.Wait()
	want := 12 // rows from feedback
	for _, size := range sizes {
		want += size + 1 + size + 201
	}
	wantCount(t, s, Train, want-4)
	s = reopen(t, s)
	wantCount(t, s, Train, want-4)
	wantCount(t, s, Validation, 4)
	wantNothing(t, s, 7)
	for _, b := range backups {
		if _, err := openTestStore(t, t.TempDir()).Restore(t.Context(), bytes.NewReader(b), unlock,
			0, nil); err != nil {
			t.Error(err)
		}
	}
}

// If a process is killed during an import, the old rows remain, and the import can be repeated.
func TestKilledProcessLeavesNothing(t *testing.T) {
	tier.Long.Require(t)
	if dir := os.Getenv("CHOIR_TEST_KILLED"); dir != "" { // this is the process to kill
		s, err := openIn(dir)
		if err == nil {
			header := bulkyCSV(0)
			_, err = s.Import(t.Context(), &sessionsReader{
				rest: []byte(header), line: []byte(bulkyCSV(2)[len(header):]), left: 1 << 40,
			}, Source{Name: "endless.csv",
				Progress: func(done, _ int64) { fmt.Println(done >> 21) }})
		}
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := bulkyStore(t, dir, 5).Close(); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run",
		"^TestKilledProcessLeavesNothing$")
	cmd.Env = append(os.Environ(), "CHOIR_TEST_KILLED="+dir)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	for line := ""; line != "1\n"; { // wait until several transactions have been written
		b := make([]byte, 2)
		if _, err := io.ReadFull(out, b); err != nil {
			t.Fatal(err)
		}
		line = string(b)
	}
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err == nil {
		t.Error("it was not killed")
	}
	before, err := os.Stat(filepath.Join(dir, "store.db"))
	if err != nil || before.Size() < 4<<20 {
		t.Errorf("nothing was written when it was killed: %v, %v", before.Size(), err)
	}
	s := openTestStore(t, dir)
	wantCount(t, s, Train, 5)
	wantNothing(t, s, 1)
	importCSV(t, s, Train, bulkyCSV(7))
	wantCount(t, s, Train, 12)
}

// Calls to a closed store return an error that mentions that it is closed.
func TestClosedStoreAnswers(t *testing.T) {
	s := toyStore(t, t.TempDir(), 2)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	_, err := s.Rows(Train)
	_, err2 := s.Import(t.Context(), strings.NewReader(nodetest.CSV(9)), Source{Name: "a.csv"})
	_, err3 := s.Delete(s.List()[0].ID)
	for _, err := range []error{err, err2, err3,
		s.AddExample("p", schemas.Row{1, 1, 0, 1, 1}, time.Now())} {
		nodetest.WantError(t, err, "not open")
	}
	if err := errors.Join(s.Close(), s.Close()); err != nil {
		t.Errorf("closed again: %v", err)
	}
}
