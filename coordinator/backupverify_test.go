package coordinator

import (
	"bytes"
	"errors"
	"testing"
	"testing/synctest"

	"choir.example/internal/state"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestVerifyBackup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		f.agreed()
		nodes := f.enrol("a")
		f.submit(testJob(t, 3))
		f.statistics(nodes)
		for range 2 {
			nodes[0].answer("c1", f.tasks(nodes)[0], 1)
		}
		f.round("c1", 2, state.PhaseClosed)
		file := f.backup()
		got, err := VerifyBackup(bytes.NewReader(file))
		if err != nil || got.Root != f.root.Fingerprint() || got.Nodes != 1 || got.Blobs < 3 {
			t.Fatalf("%+v, %v", got, err)
		}
		rest := bytes.NewReader(file)
		if _, err := readState(rest); err != nil {
			t.Fatal(err)
		}
		blobsAt := len(file) - rest.Len()
		flipped := func(i int) []byte {
			b := bytes.Clone(file)
			b[i] ^= 1
			return b
		}
		for name, bad := range map[string][]byte{
			"no blobs":           file[:blobsAt],
			"cut in a length":    file[:blobsAt+3],
			"cut in a blob":      file[:len(file)-1],
			"state changed":      flipped(blobsAt / 2),
			"live model changed": flipped(blobsAt + 20),
			"kept model changed": flipped(len(file) - 1),
		} {
			if _, err := VerifyBackup(bytes.NewReader(bad)); !errors.Is(err, ErrBadBackup) {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

// A coordinator that starts without its peers has not applied its log, but still enforces the
// revocations in that log.
func TestSurvivorGivesNoBackupToARevokedOperator(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 2)
		eve := f.certify(seal.RoleOperator, "eve")
		if _, err := f.operators().RevokePerson(f.ctx(),
			&choirv1.RevokePersonRequest{Fingerprint: seal.Fingerprint(eve.Chain[0])}); err != nil {
			t.Fatal(err)
		}
		<-f.kill("c2").done
		f.restart(f.kill("c1"))
		for who, want := range map[*seal.Credential]codes.Code{
			f.operator: codes.OK, eve: codes.Unauthenticated,
		} {
			stream, err := choirv1.NewUpkeepClient(f.connect("c1", who)).Backup(f.ctx(),
				&choirv1.BackupRequest{Unconfirmed: true})
			if err == nil {
				_, err = stream.Recv()
			}
			if status.Code(err) != want {
				t.Errorf("%v, want %v", err, want)
			}
		}
	})
}
