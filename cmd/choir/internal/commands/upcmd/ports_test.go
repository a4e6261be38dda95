package upcmd

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/upfolder"
	"choir.example/coordinator"
	"choir.example/internal/platform/sockets"
)

func TestSetKeysKeepsTheOwnersLines(t *testing.T) {
	path := filepath.Join(t.TempDir(), "c.yaml")
	before := "# address: mine\naddress: a:1 # old\nlisten: b:1\nmetrics:\n  listen: c:1"
	if err := os.WriteFile(path, []byte(before), 0o600); err != nil {
		t.Fatal(err)
	}
	err := setKeys(path, map[string]string{"address": "[::1]:2", "listen": "", "http": "d:3"})
	got, _ := os.ReadFile(path)
	want := "# address: mine\naddress: \"[::1]:2\"\nmetrics:\n  listen: c:1\nhttp: \"d:3\"\n"
	if err != nil || string(got) != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestOnlyAHostNameListensEverywhere(t *testing.T) {
	for address, want := range map[string]string{"hq.example:7100": ":7100", "localhost:7100": "",
		"10.0.0.1:7100": "", "127.0.0.2:7100": "", "[::1]:7100": ""} {
		if got := listenAddressFor(address); got != want {
			t.Errorf("%s listens at %q, want %q", address, got, want)
		}
	}
}

func TestAnOpenedCoordinatorKeepsItsPort(t *testing.T) {
	taken, err := net.Listen("tcp", anyPort)
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	d, cfg := &deployment{state: upState{Opened: true}},
		coordinator.Config{Address: taken.Addr().String()}
	if _, err := d.listenAsCoordinator(&cfg); !sockets.IsInUse(err) {
		t.Errorf("opened: error %v, address %s", err, cfg.Address)
	}
	d.state.Opened, d.folder = false, upfolder.Folder(t.TempDir())
	if _, err := d.listenAsCoordinator(&cfg); !sockets.IsInUse(err) {
		t.Errorf("written by the user: error %v, address %s", err, cfg.Address)
	}
	text := "address: " + automaticValue(cfg.Address)
	if err := os.WriteFile(d.folder.CoordinatorConfig(), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	l, err := d.listenAsCoordinator(&cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if cfg.Address != l.Addr().String() || !isLoopback(cfg.Address) {
		t.Errorf("it is at %s, and listens at %s", cfg.Address, l.Addr())
	}
}

func TestOnlyAnAutomaticPortMoves(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.yaml")
	if err := writeNodeConfig(path, "join", "east", "node"); err != nil {
		t.Fatal(err)
	}
	var held []string
	for i := range 3 { // the first call takes the port, and a moved port stays automatic
		file, err := localnode.ReadConfig(path)
		if err != nil {
			t.Fatal(err)
		}
		l, moved, err := listen(path, file.HTTP)
		if err != nil || i > 0 && !moved {
			t.Fatalf("call %d: moved %t, error %v", i, moved, err)
		}
		defer l.Close()
		if port := l.Addr().(*net.TCPAddr).Port; port >= 32768 {
			t.Errorf("port %d is ephemeral", port)
		}
		held = append(held, l.Addr().String())
		if err := saveMovedAddress(path, file.HTTP, held[i]); err != nil {
			t.Fatal(err)
		}
	}
	text, _ := os.ReadFile(path)
	edited := strings.Replace(string(text), held[2], held[0], 1)
	if err := os.WriteFile(path, []byte(edited), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := listen(path, held[0]); !strings.Contains(hintOf(err), path) {
		t.Errorf("edited port: error %v", err)
	}
}
