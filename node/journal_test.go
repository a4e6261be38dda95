package node

import (
	"encoding/json"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/outbox"
)

// After a restart a node reports the rounds that it has finished, because coordinators that restart
// at the same time may offer old ones. It does not report rounds whose outcome it has not received.
func TestFinishedRoundsAreNotDoneAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, dir, heard := newTestFederation(t, "test"), t.TempDir(), &fedtest.PollRecorder{}
		p.Coordinator("c1", heard.Service())
		now := time.Now().Add(time.Hour)
		writeJournal(t, dir, []Sent{
			// This entry is from a previous federation.
			{Job: "old", Round: 9, Outcome: OutcomeCounted, Time: now.Add(-30 * 24 * time.Hour)},
			{Job: "a", Round: 6, Attempt: 1, Outcome: OutcomeCounted, Time: now},
			{Job: "b", Round: 1, Attempt: 2, Outcome: outcomeRefused, Time: now},
			{Job: "a", Round: 7, Attempt: 1, Outcome: OutcomeCounted, Time: now},
			{Job: "a", Round: 8, Attempt: 1, Outcome: OutcomePending, Time: now},
		}...)
		stop := started(t, p.node(dir, nil, "c1"))
		synctest.Wait()
		stop()
		first := heard.All()[0]
		if f := first.Finished; len(f) != 2 || f[0].Job != "b" || f[0].Attempt != 2 || f[1].Job != "a" ||
			f[1].Round != 7 || first.Done.Job != "a" {
			t.Errorf("it has finished with %v", f)
		}
	})
}

// writeJournal writes a journal with the given updates into the directory of a closed node.
func writeJournal(t *testing.T, dir string, all ...Sent) {
	t.Helper()
	var lines []byte
	for _, s := range all {
		lines = append(append(lines, fedtest.Must(json.Marshal(s))...), '\n')
	}
	nodetest.WriteFile(t, filepath.Join(dir, "sent.log"), lines)
}

// readJournal returns the updates that a node would find in its directory after a restart.
func readJournal(t *testing.T, dir string) []Sent {
	t.Helper()
	o := fedtest.Must(outbox.Open(dir, fedtest.Box(t, dir), true, outbox.Deps{}))
	defer o.Close()
	return o.Journal.All()
}
