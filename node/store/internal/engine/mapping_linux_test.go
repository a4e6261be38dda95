package engine

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"

	"go.etcd.io/bbolt"
)

// A pass over a snapshot leaves little of the file in the process's resident memory.
func TestReadersReleaseTheMapping(t *testing.T) {
	db := openTestDB(t, t.TempDir())
	blobs := make([]blob, 16)
	for i := range blobs {
		b, sealed, err := db.sealBlob(make([]byte, 1<<20))
		if err == nil {
			err = db.update(func(btx *bbolt.Tx) error { return putBlob(btx, b.id, sealed) })
		}
		blobs[i] = b
		if err != nil {
			t.Fatal(err)
		}
	}
	sn := db.Snapshot()
	defer sn.Close()
	for _, b := range blobs {
		if _, err := sn.readBlob(nil, b); err != nil {
			t.Fatal(err)
		}
	}
	if got := resident(t, db.path); got > 2*mappedBytes {
		t.Errorf("%d bytes of the file are resident, want at most %d", got, 2*mappedBytes)
	}
}

func TestDeletingReleasesTheMapping(t *testing.T) {
	db := openTestDB(t, t.TempDir())
	var ids []uint64
	if err := db.update(func(btx *bbolt.Tx) (err error) {
		for id := uint64(1); id <= 400 && err == nil; id++ {
			ids, err = append(ids, id), putBlob(btx, id, make([]byte, 60<<10))
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	if err := db.update(func(btx *bbolt.Tx) error { return deleteBlobs(btx, ids) }); err != nil {
		t.Fatal(err)
	}
	if got := resident(t, db.path); got > 2*mappedBytes {
		t.Errorf("%d bytes of the file are resident, want at most %d", got, 2*mappedBytes)
	}
}

// resident returns how many bytes of a mapped file are in the process's resident memory.
func resident(t *testing.T, path string) int {
	t.Helper()
	maps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		tier.Unsupported(t, "%v", err)
	}
	_, mapping, _ := strings.Cut(string(maps), path+"\n")
	_, rss, _ := strings.Cut(mapping, "\nRss:")
	var kB int
	if _, err := fmt.Sscan(rss, &kB); err != nil {
		t.Fatalf("no mapping of %s: %v", path, err)
	}
	return kB << 10
}
