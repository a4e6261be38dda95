//go:build linux

package live_test

import (
	"cmp"
	cryptorand "crypto/rand"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/rpc/dialer"
	"choir.example/internal/testutil/tier"
	"choir.example/node"
	"choir.example/privacy/seal"
)

// catalogueSchema has as many items as the Online Retail data set.
const catalogueSchema = `{"name": "purchases", "unit": "purchase", "label": "item", "columns": [
	{"name": "customer", "kind": "id", "hashed": true, "min": 1, "max": 99, "owner": true,
		"required": true},
	{"name": "at", "kind": "time", "required": true},
	{"name": "history", "kind": "sequence", "length": 20, "max": 3659, "of": "item", "by": "customer"},
	{"name": "item", "kind": "id", "min": 1, "max": 3659, "required": true}]}`

// TestDeviceProcess is the app that TestMemoryOfDevices starts.
func TestDeviceProcess(t *testing.T) {
	dir, address, ok := strings.Cut(tier.Setting("DEVICE"), " ")
	if !ok {
		return // not started by TestMemoryOfDevices
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cfg := node.DefaultConfig()
	cfg.Device, cfg.Dir, cfg.HTTP, cfg.Memory = true, dir, address, "64MiB"
	debug.SetMemoryLimit(cfg.SoftLimit())
	deps := node.Deps{Now: time.Now, Rand: cryptorand.Reader, Dial: dialer.TCP, Log: slog.Default()}
	token, errToken := seal.ParseToken(strings.TrimSpace(read(t, dir+".token")))
	schema, errSchema := schemas.ParseSchema([]byte(catalogueSchema))
	must(cmp.Or(errToken, errSchema))
	must(node.Enrol(t.Context(), cfg, deps, token))
	n, err := node.New(cfg, deps)
	must(err)
	must(n.Store().SetSchema(schema))
	rows, rng := "customer,at,item\n", rand.New(rand.NewPCG(1, 0))
	for i := range 100 {
		rows += fmt.Sprintf("me,%d,%d\n", 1_700_000_000+i/5*86400, 1+rng.IntN(3659))
	}
	_, err = n.Store().Import(t.Context(), strings.NewReader(rows), node.Source{Name: "rows"})
	must(err)
	must(n.Run(t.Context()))
}

// A device stays within "memory: 64MiB" while it trains, evaluates and serves a recommender, and
// then its successor.
func TestMemoryOfDevices(t *testing.T) {
	tier.Scale.Require(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for recommend, keys := range map[string]string{
		"counts": "", "baskets": "",
		"neural": "rounds: 2\nlocal: {batch: 256, negatives: 256, learning_rate: 1}\n" +
			"strategy: {name: fedadam, server_rate: 0.02, tau: 0.00001}",
	} {
		t.Run(recommend, func(t *testing.T) {
			s := newSite(t)
			write(t, s.path("pass"), "a phrase for a trial\n")
			write(t, s.path("schema.json"), catalogueSchema)
			write(t, s.path("c.yaml"), s.move("name: c\ncluster: app\ndir: c\naddress: 127.0.0.1:7001\n"))
			defer s.start("c", "coordinator", "--bootstrap", "--config", "c.yaml", "--root-key",
				"root.key", "--passphrase-file", "pass").kill()
			var app *process
			for i, name := range []string{"d1", "d2", "d3"} {
				address := s.move(fmt.Sprint("127.0.0.1:", 8081+i))
				write(t, s.path(name+".yaml"), fmt.Sprintf("dir: %s\nhttp: %s\n", name, address))
				s.until(tier.Timeout, "", "token", "create", "--role", "device", "--out", name+".token")
				env := append(s.env(), "CHOIR_TEST_BINARY="+choir, "CHOIR_TEST_DEVICE="+name+" "+address,
					"TMPDIR="+s.dir)
				app = spawn(t, name, s.dir, env, self, "-test.run=^TestDeviceProcess$")
				defer app.kill()
			}
			g := watch(app.cmd.Process.Pid)
			defer g.stop()
			for i, job := range []string{"first", "second"} {
				write(t, s.path("job.yaml"), fmt.Sprintf("name: %s\nmodel: next\nschema: schema.json\n"+
					"population: devices\nprivacy: {updates: plain}\ngoal: 3\nminimum_validation_rows: 1\n"+
					"recommend: %s\n%s\n", job, recommend, keys))
				s.choir("job", "submit", "job.yaml")
				if p := s.start("watch", "job", "watch", job); p.wait(t, tier.Timeout) != 0 {
					t.Fatal(p.log)
				}
				s.serves("d3", "next", uint64(i+1))
				s.choir("predict", "next", "history=7", "--config", "d3.yaml")
				peak := g.peak()
				t.Logf("%s job: %.0f MiB", job, float64(peak)/(1<<20))
				if peak > 64<<20 {
					t.Error("want at most 64 MiB")
				}
			}
		})
	}
}
