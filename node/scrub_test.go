package node

import (
	"bytes"
	"context"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"

	"go.etcd.io/bbolt"
)

// The scrub finds a damaged row before anything needs it. The node continues to serve predictions.
// Its status, health page and metrics report the damage, and it sends the coordinators its reason
// for declining tasks. A backup can skip the row, and a repair drops it.
func TestDamagedRowIsFound(t *testing.T) {
	t.Parallel()
	p := newTestFederation(t, "test")
	s := fedtest.NewPublisher().Service()
	task := p.StatisticsTask(p.Certify("coordinator", "c1"), "c1")
	var polls atomic.Int64
	var told atomic.Pointer[choirv1.Decline]
	s.OnPoll = func(ctx context.Context, r *choirv1.PollRequest) (*choirv1.PollReply, error) {
		if len(r.Declined) > 0 {
			told.Store(r.Declined[0])
		}
		if polls.Add(1) == 1 {
			return &choirv1.PollReply{Task: task}, nil
		}
		return fedtest.Hold(ctx, r)
	}
	p.Coordinator("c1", s)
	tune := func(c *Config, _ *Deps) {
		c.HTTP, c.Health, c.Control = "127.0.0.1:0", "127.0.0.1:0", true
	}
	n := p.node(t.TempDir(), tune, "c1")
	if err := n.Store().SetSchema(nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	storetest.Import(t, n.Store(), store.Train, nodetest.CSV(1025)) // the last block has one row
	id := n.Store().List()[0].ID
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	damageLastBlock(t, filepath.Join(n.cfg.Dir, store.FileName))
	n = p.node(n.cfg.Dir, tune, "c1")
	control := running(t, n)
	want, code, body := "row 1025 of import "+id+" is damaged", 0, ""
	for end := time.Now().Add(tier.Timeout); time.Now().Before(end) &&
		(code != 200 || !strings.Contains(body, want) ||
			told.Load() == nil); time.Sleep(5 * time.Millisecond) {
		code, body = get(t, "http://"+n.health.listener.Addr().String()+"/readyz")
	}
	if code != 200 || !strings.Contains(body, `"ready":true`) || !strings.Contains(body, want) {
		t.Errorf("readyz: %d %s", code, body)
	}
	if d := told.Load(); d == nil || d.Reason != "the node's data is damaged" {
		t.Errorf("the coordinators are told %v", d)
	}
	status, err := control.Status(t.Context())
	if err != nil || !strings.Contains(status.Damaged, want) || len(status.Declined) != 1 ||
		!strings.Contains(status.Declined[0].Reason, "row 1025 of import") {
		t.Errorf("the owner is told %+v, %v", status, err)
	}
	if _, body := get(t,
		"http://"+n.health.listener.Addr().String()+"/metrics"); !strings.Contains(body,
		"\nchoir_node_damaged_rows 1\n") {
		t.Errorf("no damaged row in\n%s", body)
	}
	lock, _ := nodetest.LockPair(t)
	nodetest.WantError(t, control.Backup(t.Context(), io.Discard, lock),
		"the backup was interrupted: table", "choir data repair", "--skip-damaged")
	lacks, err := control.BackupSound(t.Context(), io.Discard, lock)
	if err != nil || len(lacks) != 1 || lacks[0].Import != id || lacks[0].Rows != 1 {
		t.Errorf("the backup lacks %+v, %v", lacks, err)
	}
	for _, dryRun := range []bool{true, false} {
		all, err := control.Repair(t.Context(), dryRun)
		if err != nil || !slices.Equal(all[0].Lost, lacks) || (n.Store().Damage() != "") != dryRun {
			t.Errorf("dry run %v: %+v, %v; damage: %s", dryRun, all, err, n.Store().Damage())
		}
	}
}

// damageLastBlock flips a bit of the newest rows in a store's file. The file's pages stay valid.
func damageLastBlock(t *testing.T, file string) {
	t.Helper()
	db, err := bbolt.Open(file, 0o600, &bbolt.Options{Timeout: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		blobs := tx.Bucket([]byte("blobs"))
		last, _ := blobs.Cursor().Last()
		rows, key := blobs.Bucket(last), []byte{0}
		sealed := bytes.Clone(rows.Get(key))
		sealed[len(sealed)-1] ^= 1
		return rows.Put(key, sealed)
	})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
}
