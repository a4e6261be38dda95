package coordinator

import (
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/presence"
	"choir.example/coordinator/internal/rounds"
)

// The times at which nodes were last seen survive a full shutdown. After a restart the nodes are
// listed as absent until they call.
func TestCoordinatorRemembersNodes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		f.enrol("a")[0].look("c1")
		m := f.member("c1")
		if err := m.presence.Save(); err != nil {
			t.Fatal(err)
		}
		f.restart(f.kill("c1"))
		known := f.member("c1").presence.Recent(time.Now().Add(presence.ReturnWindow+time.Second),
			rounds.DefaultSeenWindow, "")
		if one, ok := known["a"]; !ok || one.Present() {
			t.Errorf("after a restart the node is %+v, known %v", one, ok)
		}
	})
}
