package store_test

import (
	"errors"
	"fmt"
	"testing"

	"choir.example/node/internal/nodetest"
)

// notedLedger is a fake ledger that exports a fixed text and records what it inherits.
type notedLedger struct {
	inherited []string
	err       error
}

func (*notedLedger) Export() ([]byte, error) { return []byte("spent"), nil }
func (l *notedLedger) Inherit(b []byte) error {
	l.inherited = append(l.inherited, string(b))
	return l.err
}

func TestNoRowIsRestoredBeforeItsLedger(t *testing.T) {
	for _, tables := range [][]string{{"a"}, {"a", "b"}} {
		from, s, l := newShop(t, tables...), newShop(t),
			&notedLedger{err: errors.New("disk is full")}
		without := from.backup("")
		from.SetLedger(l)
		s.SetLedger(l)
		with := from.backup("")
		cut := s.edited(with, func(b []byte) []byte { return b[:len(b)-2] })
		if err := s.restore("", cut); err == nil || l.inherited != nil {
			t.Errorf("a damaged backup: %v, and the ledger has got %q", err, l.inherited)
		}
		nodetest.WantError(t, s.restore("", with), "disk is full; nothing was restored")
		l.err = nil
		s.ok(s.restore("", without))
		if got := fmt.Sprintf("%q", l.inherited); got != `["spent" ""]` {
			t.Errorf("the ledger has got %s", got)
		}
	}
}
