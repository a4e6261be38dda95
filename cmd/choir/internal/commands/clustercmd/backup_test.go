package clustercmd

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"choir.example/coordinator"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
)

// emptyBackup creates a backup of a federation without jobs.
func emptyBackup(t *testing.T, version uint32) string {
	t.Helper()
	s := state.New()
	s.Cluster, s.Protocol = "shop", version
	var packed bytes.Buffer
	if err := s.Write(&packed); err != nil {
		t.Fatal(err)
	}
	head := binary.BigEndian.AppendUint64([]byte("choir cluster backup 1\n"), uint64(packed.Len()))
	return string(head) + packed.String()
}

func TestBackupIsCheckedOnItsWay(t *testing.T) {
	good, broken := emptyBackup(t, protocol.Current), errors.New("the line broke")
	for name, c := range map[string]struct {
		sent      string
		end, want error
		warns     bool
	}{
		"intact":      {good, io.EOF, nil, false},
		"cut":         {good[:len(good)-1], io.EOF, coordinator.ErrBadBackup, false},
		"broken line": {good, broken, broken, false},
		"newer":       {emptyBackup(t, protocol.Current+1) + "blobs", io.EOF, nil, true},
	} {
		var file, said strings.Builder
		err := copyVerified(&file, io.MultiReader(strings.NewReader(c.sent), iotest.ErrReader(c.end)),
			&said)
		if !errors.Is(err, c.want) || file.String() != c.sent || (said.Len() > 0) != c.warns {
			t.Errorf("%s: %v after %d of %d bytes; said %q", name, err, file.Len(), len(c.sent), &said)
		}
	}
}
