package nodecmd

import (
	"os"
	"path/filepath"
	"testing"

	"choir.example/internal/sealedfile"
	"choir.example/node"
)

func TestASpareIdentityNeedsNoToken(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c, identity := &runCommand{}, sealedfile.MirroredIn(dir, "identity", nil)
	c.Join = filepath.Join(dir, "gone.token")
	if c.Enrol(t.Context(), node.Config{Dir: dir}, node.Deps{}) == nil {
		t.Error("a new node starts without a token")
	}
	if err := identity.Write([]byte("sealed")); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(identity.Path()); err != nil {
		t.Fatal(err)
	}
	if err := c.Enrol(t.Context(), node.Config{Dir: dir}, node.Deps{}); err != nil {
		t.Error(err)
	}
}
