//go:build linux

package live_test

import (
	"os"
	"testing"

	"choir.example/internal/testutil/tier"
)

// A node and a coordinator whose keys were re-encrypted with a passphrase start with it unattended.
// They use no more memory than usual, because scrypt's memory is released. The same holds for
// processes that get an identity as a credential.
func TestStartWithResealedKeys(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := stopped(t)
	s.useInstalledBinary()
	write(t, s.path("unseal.pass"), passphrase+"\n")
	for name, command := range map[string]string{"n1": "node", "c1": "coordinator"} {
		write(t, s.path(name+".yaml"),
			read(t, s.path(name+".yaml"))+"\nunseal: passphrase\npassphrase_file: unseal.pass\n")
		s.fails(s.again(name), `the keys were encrypted with "unseal: file", but the configuration has `+
			`"unseal: passphrase"`, "reseal")
		s.choir(command, "reseal", "--config", name+".yaml")
	}
	if err := os.Mkdir(s.path("credentials"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, command := range map[string]string{"n2": "node", "c2": "coordinator"} {
		write(t, s.path("credentials", name), read(t, s.path(name, "keys", "unseal.key")))
		write(t, s.path(name+".yaml"),
			read(t, s.path(name+".yaml"))+"\nunseal: systemd-credential\nunseal_credential: "+name+"\n")
		s.choir(command, "reseal", "--config", name+".yaml")
		if _, err := os.Stat(s.path(name, "keys", "unseal.key")); !os.IsNotExist(err) {
			t.Errorf("%s: unseal.key is still there: %v", name, err)
		}
	}
	s.startAll()
	for _, name := range []string{"n1", "c1"} {
		resident := s.procs[name].memory(t)
		t.Logf("%s holds %.1f MB after a start with a passphrase", name, float64(resident)/1e6)
		if resident > maxIdleBytes && tier.Limits.Enabled() {
			t.Errorf("%s: want at most %d bytes", name, maxIdleBytes)
		}
	}
	job := small(2)
	job["duration"] = "1m" // no node fails here, so a short deadline would test only the machine's load
	s.submit("first", job)
	s.ended("first", tier.Timeout)
	s.exact("first")
}
