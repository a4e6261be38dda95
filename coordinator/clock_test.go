package coordinator

import (
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// A model is stored before a command refers to it. The file's modification time comes from the
// system clock, regardless of what Now returns.
func TestANewBlobOutlastsAClockThatIsAhead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, newBlobOutlastsAClockThatIsAhead)
}

func newBlobOutlastsAClockThatIsAhead(t *testing.T) {
	f := startFederation(t, 1)
	f.agreed()
	m := f.member("c1")
	id, err := m.blobs.Put([]byte("the next model"))
	if err != nil {
		t.Fatal(err)
	}
	// use the synctest bubble's time
	if err := os.Chtimes(m.blobs.Path(id), time.Now(), time.Now()); err != nil {
		t.Fatal(err)
	}
	time.Sleep(obsoleteBlobGrace)
	f.ahead.Store(int64(24 * time.Hour))
	for _, after := range []time.Duration{0, orphanBlobAge + time.Minute} {
		if _, err := m.blobKeeper.sweepBlobs(m.deps.Now().Add(after)); err != nil {
			t.Fatal(err)
		}
		if has := m.blobs.Has(id); has != (after == 0) {
			t.Errorf("after %v the blob is there: %v", after, has)
		}
	}
}
