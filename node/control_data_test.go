package node

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/validate"
	"choir.example/model/data"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store"
)

// heldNode returns a running node without tasks, and its Controller.
func heldNode(t *testing.T) (*Node, *Controller) {
	t.Helper()
	p := newTestFederation(t, "test")
	s := fedtest.NewPublisher().Service()
	s.OnPoll = fedtest.Hold
	p.Coordinator("c1", s)
	n := p.node(t.TempDir(), withControl, "c1")
	return n, running(t, n)
}

// All data commands also work on a running node.
func TestDataOfARunningNode(t *testing.T) {
	t.Parallel()
	n, c := heldNode(t)
	if s, err := c.Schema(t.Context()); err != nil || s != nil {
		t.Errorf("the schema before: %v, %v", s, err)
	}
	if err := c.SetSchema(t.Context(), nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	csv := strings.ReplaceAll(nodetest.CSV(3000), ",", ";") + "broken\n"
	src := store.Source{Name: "a.csv", Shares: store.Shares{Train: 50, Validation: 30, Held: 20},
		CSV: readers.CSV{SkipBad: 1}}
	done, err := c.Import(t.Context(), strings.NewReader(csv), src)
	if err != nil || done.Added != 3000 || done.Skipped.Rows != 1 || done.Import.Held == 0 {
		t.Fatalf("%+v, %v", done, err)
	}
	again, err := c.Import(t.Context(), strings.NewReader(csv), src)
	if err != nil || !again.Already || again.Added != 0 || again.Import != done.Import {
		t.Errorf("%+v, %v", again, err)
	}
	_, err = c.Import(t.Context(), strings.NewReader(nodetest.CSV(100_000)+"broken\n"),
		store.Source{Name: "bad.csv"})
	nodetest.WantError(t, err, "bad.csv:100002", "wrong number of fields")
	list, err := c.List(t.Context())
	if err != nil || fmt.Sprint(list) != fmt.Sprint(n.Store().List()) || len(list) != 1 {
		t.Errorf("%v, %v", list, err)
	}

	lock, unlock := nodetest.LockPair(t)
	var out bytes.Buffer
	if err := c.Backup(t.Context(), &out, lock); err != nil {
		t.Fatal(err)
	}
	before, err := n.Store().Rows(store.Train)
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.Restore(t.Context(), bytes.NewReader(out.Bytes()), unlock, 0)
	nodetest.WantError(t, err, "the table already has rows")
	if gone, err := c.Delete(t.Context(), done.Import.ID[:6]); err != nil || gone.Rows != 3000 {
		t.Errorf("%v, %v", gone, err)
	}
	_, err = c.Delete(t.Context(), done.Import.ID)
	nodetest.WantError(t, err, "no such import")
	if _, err := c.Restore(t.Context(), &out, unlock, 0); err != nil {
		t.Fatal(err)
	}
	if got, err := n.Store().Rows(store.Train); err != nil || fmt.Sprint(got) != fmt.Sprint(before) {
		t.Errorf("%d rows are restored (%v), want the %d from before", len(got), err, len(before))
	}
}

// Images and labels are read together, but arrive in one stream.
func TestImagesOfARunningNode(t *testing.T) {
	t.Parallel()
	n, c := heldNode(t)
	schema, err := readers.PixelSchema("digits", 784, "seven")
	if err != nil {
		t.Fatal(err)
	}
	if err := c.SetSchema(t.Context(), schema); err != nil {
		t.Fatal(err)
	}
	const count = 300 // more bytes than the read-ahead buffer holds
	images := []byte("\x00\x00\x08\x03\x00\x00\x01\x2c\x00\x00\x00\x1c\x00\x00\x00\x1c")
	labels := []byte("\x00\x00\x08\x01\x00\x00\x01\x2c")
	for i := range count {
		images, labels = append(images, bytes.Repeat([]byte{byte(i)}, 784)...), append(labels, byte(i%10))
	}
	src := store.Source{Name: "digits", Labels: "names", Part: store.Train, Positive: 7}
	done, err := c.ImportIDX(t.Context(), bytes.NewReader(images), int64(len(images)),
		bytes.NewReader(labels), src)
	if err != nil || done.Added != count {
		t.Fatalf("%+v, %v", done, err)
	}
	rows, err := n.Store().Rows(store.Train)
	if err != nil || rows[17][0] != 17 || rows[17][784] != 1 || rows[18][784] != 0 {
		t.Errorf("%v", err)
	}
	_, err = c.ImportIDX(t.Context(), bytes.NewReader(images), int64(len(images)),
		strings.NewReader(""), src)
	nodetest.WantError(t, err, "the label file names is empty")
	_, err = c.ImportIDX(t.Context(), bytes.NewReader(images), 5000, bytes.NewReader(labels), src)
	nodetest.WantError(t, err,
		"digits, names: read IDX images: the file is truncated at image 7 of 300")
	if errors.As(err, new(*validate.BadRow)) {
		t.Error("a file that is cut counts as a bad row")
	}
}

// The request includes the format of the file.
func TestFormatOfARunningNode(t *testing.T) {
	t.Parallel()
	n, c := heldNode(t)
	schema, err := readers.PixelSchema("small", 1, "big")
	if err != nil {
		t.Fatal(err)
	}
	if err := c.SetSchema(t.Context(), schema); err != nil {
		t.Fatal(err)
	}
	done, err := c.Import(t.Context(), strings.NewReader(`{"p0":7,"big":true}`),
		store.Source{Name: "x.jsonl", Part: store.Train, Format: data.FormatJSONL})
	if err != nil || done.Added != 1 {
		t.Fatalf("%+v, %v", done, err)
	}
	rows, err := n.Store().Rows(store.Train)
	if err != nil || len(rows) != 1 || rows[0][0] != 7 || rows[0][1] != 1 {
		t.Errorf("%v, %v", rows, err)
	}
	_, err = c.Import(t.Context(), strings.NewReader(`{"p0":7,"large":true}`),
		store.Source{Name: "y.jsonl", Format: data.FormatJSONL})
	nodetest.WantError(t, err, "y.jsonl:1: key", "large")
	if !errors.As(err, new(*validate.BadRow)) {
		t.Error("a bad row is not known as one beyond the socket")
	}
	_, err = c.Import(t.Context(), strings.NewReader("large\n7\n"), store.Source{Name: "z.csv"})
	nodetest.WantError(t, err, "z.csv:1: column", "large")
	if errors.As(err, new(*validate.BadRow)) {
		t.Error("a header counts as a bad row")
	}
}
