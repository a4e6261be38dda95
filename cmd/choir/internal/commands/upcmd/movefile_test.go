package upcmd

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/localnode"
)

// moveConfig moves the settings of a shop whose configuration ends with the given lines. It returns
// the successor's configuration and the settings that stay.
func moveConfig(t *testing.T, lines string) (localnode.File, []string) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	read := func(path string) localnode.File {
		f, err := localnode.ReadConfig(path)
		must(err)
		return f
	}
	t.Chdir(t.TempDir())
	must(os.Mkdir("nodes", 0o700))
	old := filepath.Join("nodes", "a.yaml")
	for name, text := range map[string]string{"coordinator.yaml": "", old: "name: a\ndir: a\n" + lines,
		"shops.yaml": `shops: [{name: a, file: all.csv, rows: {column: shop, values: ["01"]}}]`} {
		must(os.WriteFile(name, []byte(text), 0o600))
	}
	settings, staying, err := settingsToMove(read(old))
	must(err)
	must(writeNodeConfig("new.yaml", "join", "b", "node"))
	for range 2 { // an interrupted join is repeated
		_, err := settings.apply(read("new.yaml"))
		must(err)
	}
	return read("new.yaml"), staying
}

func TestMoveKeepsAWrittenAddress(t *testing.T) {
	const automatic = "automatic"
	for _, c := range []struct {
		lines, want string
		stays       bool
	}{
		{"http: 127.0.0.1:27555", "127.0.0.1:27555", false},
		{`http: ""`, "", false},
		{"http: " + automaticValue("127.0.0.1:12345"), automatic, false},
		{"", automatic, false},
		{"http: shop.example:443\ncertificate: c.pem\nkey: k.pem", automatic, true},
	} {
		got, staying := moveConfig(t, c.lines)
		if isAutomatic(got.Path(), got.HTTP) {
			got.HTTP = automatic
		}
		if got.HTTP != c.want || slices.Contains(staying, "http") != c.stays {
			t.Errorf("%q becomes %q, and %v stay; want %+v", c.lines, got.HTTP, staying, c)
		}
	}
}

func TestMoveAddsItsAddressToAPreparedConfiguration(t *testing.T) {
	old := "127.0.0.1:27555"
	own := "127.0.0.1:27556"
	for lines, want := range map[string]string{"": old, "http: " + own: own} {
		path := filepath.Join(t.TempDir(), "node.yaml")
		if err := os.WriteFile(path, []byte("name: b\ndir: node\n"+lines), 0o600); err != nil {
			t.Fatal(err)
		}
		prepared, err := localnode.ReadConfig(path)
		if err != nil {
			t.Fatal(err)
		}
		settings := moveSettings{HTTP: &old, Config: []byte("poll: 5s\n")}
		if _, err := settings.apply(prepared); err != nil {
			t.Fatal(err)
		}
		if got, err := localnode.ReadConfig(path); err != nil || got.HTTP != want {
			t.Errorf("%q becomes %q, %v; want %q", lines, got.HTTP, err, want)
		}
	}
}

func TestMoveFindsTheRowFilterFromTheConfigurationAlone(t *testing.T) {
	got, _ := moveConfig(t, "")
	if got.Rows == nil || !slices.Equal(got.Rows.Values, []string{"01"}) {
		t.Errorf("the successor has the filter %+v; want the value 01", got.Rows)
	}
}

func TestMoveKeepsPreparedSettingsButNeverAnotherPolicy(t *testing.T) {
	const policy = "policy:\n  updates: masked\n  peers: peers.txt\n"
	settings := moveSettings{Config: []byte("poll: 2s\n" + policy + "keep: 48h\n")}
	for _, c := range []struct {
		prepared string
		kept     []string // nil if the move is refused
	}{
		{"poll: 5s", []string{"poll"}},
		{"keep: 2d\n'poll': 5s\n" + policy, []string{"poll", "policy", "keep"}},
		{"poll: 5s\npolicy: {updates: masked}", nil},
	} {
		path := filepath.Join(t.TempDir(), "node.yaml")
		prepared := "name: b\ndir: node\n" + c.prepared
		if err := os.WriteFile(path, []byte(prepared), 0o600); err != nil {
			t.Fatal(err)
		}
		to, err := localnode.ReadConfig(path)
		if err != nil {
			t.Fatal(err)
		}
		kept, err := settings.apply(to)
		if c.kept == nil {
			text, _ := os.ReadFile(path)
			if err == nil || !strings.Contains(err.Error(), "policy differs") ||
				string(text) != prepared {
				t.Errorf("%q becomes %q: %v", prepared, text, err)
			}
			continue
		}
		if err != nil || !slices.Equal(kept, c.kept) {
			t.Errorf("%q keeps %v: %v", prepared, kept, err)
		}
		got, err := localnode.ReadConfig(path)
		if err != nil || got.Poll != 5*time.Second || got.Keep != 48*time.Hour ||
			got.Policy.Peers == "" {
			t.Errorf("%q becomes %+v: %v", prepared, got, err)
		}
	}
}
