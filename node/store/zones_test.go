package store

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/readers"
	"choir.example/node/internal/nodetest"
)

// Customer 77 is erased on 4 March at 12:00 UTC. At that moment no time zone has a local time later
// than 02:00 on the next day.
func TestLocalTimesBringNoErasedCustomerBack(t *testing.T) {
	f := newForgetful(t)
	s := f.table("a", hashedOwner)
	f.erase("77")
	f.now = f.now.Add(3 * oneDay)
	for n, c := range []struct {
		at, zone string
		later    bool
	}{
		{"2026-03-04 17:00", "", false},
		{"2026-03-05 02:00:00", "", false},
		{"2026-03-05 02:00:01", "", true},
		{"2026-03-05", "", false},
		{"2026-03-06", "", true},
		{"20260305", "", false},
		{"202603041700", "+00:00", false}, // a time zone does not apply to numeric times
		{"20260305020001", "", true},
		{"2026-03-04T12:00:01Z", "", true},
		{"2026-03-04T20:00:00+08:00", "", false},
		{"2026-03-04T20:00:01+08:00", "", true},
		{"2026-03-04 20:00:00", "+08:00", false},
		{"2026-03-04 20:00:01", "+08:00", true},
		{fmt.Sprint(f.start.Unix() + 1), "", true},
	} {
		src := Source{CSV: readers.CSV{Zone: c.zone}, Exports: ExportsRows}
		for _, text := range []string{fmt.Sprintf("who,at,n,y\n77,%s,%d,1\n", c.at, n),
			fmt.Sprintf(`{"who":"77","at":%q,"n":%d,"y":true}`, c.at, n)} {
			src.System = text[:1] // both formats have the same row
			piped, err := s.Import(t.Context(), io.MultiReader(strings.NewReader(text)), src)
			f.ok(err)
			sent, err := s.Append(t.Context(), strings.NewReader(text), src, "")
			f.ok(err)
			if (piped.Added == 1) != c.later || (sent.Added == 1) != c.later {
				t.Errorf("%s in zone %q: %s; a batch adds %d", text, c.zone, piped, sent.Added)
			}
		}
	}
}

func TestARestoreTakesTimesAsLocal(t *testing.T) {
	f, other := newForgetful(t), newForgetful(t)
	f.erase("77")
	other.now = other.now.Add(2 * oneDay)
	s := other.table("a", hashedOwner)
	_, err := s.Import(t.Context(), strings.NewReader("who,at,n,y\n77,2026-03-04 17:00,1,1\n"+
		"77,2026-03-05 17:00,2,1\n"), Source{Part: Train})
	f.ok(err)
	lock, unlock := nodetest.LockPair(t)
	var backup bytes.Buffer
	f.ok(other.Backup(t.Context(), "", &backup, lock))
	f.now = other.now
	_, err = f.Restore(t.Context(), "", &backup, unlock)
	f.ok(err)
	f.want("a", "2")
	if got := f.owner("77").Tombstone.UntilZoneless; !got.Equal(f.start.Add(14 * time.Hour)) {
		t.Errorf("the tombstone reaches to %v", got)
	}
}
