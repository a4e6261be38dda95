package localnode

import (
	"errors"
	"net"
	"testing"
)

func TestANodeThatIsStartingIsReached(t *testing.T) {
	dir, held := t.TempDir(), errors.New("another process uses this directory")
	t.Chdir(dir) // a socket's path must be short
	if _, err := connect(t.Context(), ".", func() error { return held }); err != held {
		t.Errorf("without a node: %v", err)
	}
	control, err := connect(t.Context(), ".", func() error {
		socket, err := net.Listen("unix", "node.sock")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { socket.Close() })
		return held
	})
	if control == nil || err != nil {
		t.Errorf("with a node that has started meanwhile: %v, %v", control, err)
	}
}
