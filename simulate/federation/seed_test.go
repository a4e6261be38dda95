package federation

import (
	"bytes"
	"context"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/testutil/testseed"
	"choir.example/simulate/internal/fixture"
)

// secretsOf starts a federation. It returns the root's public key, the operator's and a
// coordinator's private key, and the first random bytes of two nodes.
func secretsOf(t *testing.T, contextOf func(testing.TB) context.Context) (secrets [][]byte) {
	synctest.Test(t, func(t *testing.T) {
		f, err := Start(contextOf(t), FederationConfig{Dir: t.TempDir(), Cluster: "test",
			Coordinators: 1, Deployed: true, Names: []string{"a"}, Network: NewMemoryNetwork(),
			Log: fixture.Log(t)})
		if err != nil {
			t.Fatal(err)
		}
		secrets = [][]byte{f.root.RawSubjectPublicKeyInfo, f.operator.Key, f.identities[0].Key}
		for range 2 {
			first := make([]byte, 32)
			if _, err := io.ReadFull(f.newNode("b").deps.Rand, first); err != nil {
				t.Error(err)
			}
			secrets = append(secrets, first)
		}
		if err := f.Close(); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Minute) // let the gossip timers expire (in virtual time)
	})
	return secrets
}

func TestOnlyATestContextRepeatsSecrets(t *testing.T) {
	t.Setenv("CHOIR_TEST_SEED", "1")
	seeded := secretsOf(t, testseed.Context)
	if !slices.EqualFunc(seeded, secretsOf(t, testseed.Context), bytes.Equal) {
		t.Error("the same seed gives different secrets")
	}
	all := slices.Concat(seeded, secretsOf(t, testing.TB.Context), secretsOf(t, testing.TB.Context))
	t.Setenv("CHOIR_TEST_SEED", "2")
	all = append(all, secretsOf(t, testseed.Context)...)
	slices.SortFunc(all, bytes.Compare)
	if n := len(all); len(slices.CompactFunc(all, bytes.Equal)) != n {
		t.Error("a secret repeats between members, between seeds, or without a test context")
	}
}
