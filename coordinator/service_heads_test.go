package coordinator

import (
	"testing"
	"testing/synctest"
	"time"

	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Each coordinator can prove that its log head extends a head that a node got from another
// coordinator.
func TestCoordinatorsProveEachOthersHeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		n := f.enrol("n1")[0]
		prove := func(at string, newest bool, sizes ...uint64) (audit.Head, []*choirv1.LogPrefix, error) {
			reply, err := choirv1.NewHeadsClient(f.connect(at, n.cred)).Prove(f.ctx(),
				&choirv1.ProveHeadRequest{Sizes: sizes, Newest: newest})
			h, _ := audit.DecodeHead(reply.GetHead())
			return h, reply.GetPrefixes(), err
		}
		grow := func() {
			f.token(time.Hour)
			time.Sleep(time.Second)
		}
		held, _, err := prove("c1", true)
		if err != nil {
			t.Fatal(err)
		}
		for _, at := range []string{"c2", "c3", "c1"} {
			grow()
			h, prefixes, err := prove(at, false, held.Size, 1<<40)
			if err != nil || h.Size <= held.Size || len(prefixes) != 1 {
				t.Fatalf("%s: %d records after %d, %d prefixes: %v", at, h.Size, held.Size, len(prefixes), err)
			}
			p := audit.Prefix{Size: held.Size, Root: held.Root}
			for _, hash := range prefixes[0].Path {
				p.Path = append(p.Path, [32]byte(hash))
			}
			kept := audit.KeptHead{Head: h, Roster: f.member(at).replica.State().PresentRoster(),
				TimeMS: time.Now().UnixMilli()}
			if err, unsigned := p.Verify(h), kept.Verify(f.root.Certificate()); err != nil || unsigned != nil {
				t.Fatalf("%s: %v, %v", at, err, unsigned)
			}
			held = h
		}

		grow()
		if h, _, err := prove("c1", true, held.Size); err != nil || h.Size != held.Size {
			t.Errorf("signatures are gathered again at once: %d records after %d, %v", h.Size, held.Size, err)
		}
		time.Sleep(headMaxAge)
		newest, _, err := prove("c1", true, held.Size)
		if err != nil || newest.Size <= held.Size {
			t.Errorf("a minute later: %d records after %d, %v", newest.Size, held.Size, err)
		}
		for _, sizes := range [][]uint64{{0}, {1, 2, 3}} {
			if _, _, err := prove("c1", false, sizes...); status.Code(err) != codes.InvalidArgument {
				t.Errorf("sizes %v: %v", sizes, err)
			}
		}

		grow()
		f.kill("c2")
		f.kill("c3")
		time.Sleep(headMaxAge)
		if h, _, err := prove("c1", true, held.Size); err != nil || h.Size != newest.Size {
			t.Errorf("without a majority, an older head: %d records, %v", h.Size, err)
		}
		if _, _, err := prove("c1", false, newest.Size+1); status.Code(err) != codes.Unavailable {
			t.Errorf("without a majority, a newer head: %v", err)
		}
	})
}
