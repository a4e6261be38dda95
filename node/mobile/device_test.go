package mobile_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"sync"
	"testing"
	"time"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/protocol/device"
	"choir.example/internal/state"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/node"
	"choir.example/node/internal/budget"
	"choir.example/node/internal/erasure"
	"choir.example/node/mobile"
	"choir.example/node/store"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/federation"

	"google.golang.org/grpc/codes"
)

const purchases = `{"name": "purchases", "unit": "purchase", "label": "item", "grow": true,
	"baskets": true, "columns": [{"name": "order", "group": true},
	{"name": "customer", "kind": "id", "hashed": true, "owner": true, "required": true},
	{"name": "at", "kind": "time", "required": true},
	{"name": "history", "kind": "sequence", "length": 5, "max": 3, "of": "item", "by": "customer"},
	{"name": "item", "kind": "id", "required": true, "categories": ["tea", "cup", "pot"]}]}`

const newProduct = `{"order": "1", "customer": "me", "at": "2026-01-02T10:00:00Z", ` +
	`"item": "kettle"}`

func deviceConfig(dir, keys string) string {
	return fmt.Sprintf(`{"device": true, "dir": %q, "level": "error"%s}`, dir, keys)
}

func errorOf[T any](_ T, err error) error { return err }

func (s *shop) fails(code string, err error) {
	s.Helper()
	if got := mobile.ErrorCode(err); got != code {
		s.Fatalf("code %q, want %q: %v", got, code, err)
	}
}

func (s *shop) status(n *mobile.Node) (status node.Status) {
	s.Helper()
	text, err := n.Status()
	s.ok(errors.Join(err, json.Unmarshal([]byte(text), &status)))
	return status
}

func (s *shop) hasRows(n *mobile.Node, want int) {
	s.Helper()
	got := 0
	for _, rows := range s.status(n).Rows {
		got += rows
	}
	if got != want {
		s.Fatalf("%d rows, want %d", got, want)
	}
}

// files returns the contents of all files under a directory.
func (s *shop) files(dir string) map[string]string {
	all := map[string]string{}
	s.ok(filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		all[path] = string(b)
		return err
	}))
	return all
}

// newFleet starts a federation without nodes.
func newFleet(t *testing.T) *shop {
	network := federation.NewNetwork()
	f, err := federation.Start(testseed.Context(t), federation.FederationConfig{Dir: t.TempDir(),
		Cluster: "test", Coordinators: 1, Network: network, Log: slog.New(slog.DiscardHandler)})
	s := &shop{T: t, Federation: f, network: network}
	s.ok(err)
	t.Cleanup(func() { s.ok(f.Close()) })
	return s
}

func (s *shop) token(role string) string {
	var reply *choirv1.CreateTokenReply
	s.ok(s.Retry(s.Context(), func(ctx context.Context) (err error) {
		reply, err = s.Operator().CreateToken(ctx,
			&choirv1.CreateTokenRequest{Role: role, LifetimeMs: 6e5})
		return err
	}, codes.InvalidArgument, codes.FailedPrecondition))
	return reply.Token
}

// install opens a device, stores its rows and then enrols it.
func (s *shop) install(rows int, keys string) (n *mobile.Node, dir string) {
	dir = filepath.Join(s.TempDir(), "app")
	n = s.open(deviceConfig(dir, keys))
	s.ok(n.SetSchema(schema))
	var lines strings.Builder
	for i := range rows {
		fmt.Fprintf(&lines, `{"pages": %d, "user": "me", "mobile": true, "bought": %t}`+"\n",
			i, 2*i > rows)
	}
	s.ok(errorOf(n.AddRows("visits", lines.String(), "")))
	s.ok(n.Enrol(s.token(device.Role)))
	s.hasRows(n, rows)
	s.apps = append(s.apps, n)
	return n, dir
}

func (s *shop) submitForDevices(keys string) {
	var columns schemas.Schema
	s.ok(json.Unmarshal([]byte(schema), &columns))
	columns.Complete()
	path, d := filepath.Join(s.TempDir(), "job.yaml"), job.Defaults()
	s.ok(os.WriteFile(path, []byte("name: buy\nmodel: buy\npopulation: devices\nrounds: 1\n"+
		"student: {name: none}\nminimum_validation_rows: 1\n"+keys), 0o600))
	lines, err := yamlfile.ReadLines(path, &d)
	s.ok(err)
	spec, err := d.Complete(job.Basis{Schema: &columns, Lines: lines, Codec: true}).Spec(&columns)
	s.ok(err)
	spec.Protocol = state.SpecNeeds(spec)
	s.ok(errorOf(s.Operator().SubmitJob(s.Context(),
		&choirv1.SubmitJobRequest{Spec: spec, FitDuration: true})))
}

// workUntilRelease makes all apps work at once, until each has installed a release.
func (s *shop) workUntilRelease() {
	var wg sync.WaitGroup
	for _, n := range s.apps {
		wg.Go(func() {
			var w node.Worked
			updates := 0
			for end := time.Now().Add(tier.Timeout); w.Releases == 0; updates += w.Updates {
				text, err := n.Work(30)
				if err != nil || json.Unmarshal([]byte(text), &w) != nil || time.Now().After(end) {
					s.Errorf("%s, %v; declined: %v", text, err, s.status(n).Declined)
					return
				}
			}
			if sent := s.status(n).Sent; updates < 2 || updates != len(sent) {
				s.Errorf("%d updates were reported of %+v", updates, sent)
			}
		})
	}
	wg.Wait()
}

func TestDeviceStoresAndErasesBeforeEnrolment(t *testing.T) {
	s, dir := &shop{T: t}, filepath.Join(t.TempDir(), "app")
	n := s.open(deviceConfig(dir, `, "replies": {"tea": "Tea?"}`))
	s.ok(n.SetSchema(purchases))
	for range 3 {
		s.ok(n.Erase())
		s.hasRows(n, 0)
		s.says(`"added":1`)(n.AddRows("purchases", newProduct, "same key"))
		s.ok(n.SetSchema(purchases))
	}
	s.fails(mobile.CodeNoModel, errorOf(n.Predict("recommend", `{"customer": "me"}`)))
	s.fails(mobile.CodeNotEnrolled, errorOf(n.Work(5)))
	s.fails(mobile.CodeInvalid, errorOf(n.Work(0)))
	s.fails(mobile.CodeInvalid, errorOf(n.AddRows("purchases", `{"at": "never"}`, "")))
	s.fails(mobile.CodeToken, n.Enrol("nonsense"))
	s.ok(errors.Join(n.Leave(), n.Close()))
	s.fails(mobile.CodeClosed, n.Erase())
	for _, config := range []string{fmt.Sprintf(`{"name": "till", "dir": %q}`, dir),
		deviceConfig(dir, `, "name": "me"`), deviceConfig(dir, `, "zone": "Mars"`),
		deviceConfig(dir, `, "key": ""`)} {
		s.fails(mobile.CodeInvalid, errorOf(mobile.Open(config)))
	}

	// The process dies just after an erasure has begun.
	key, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	s.ok(err)
	for _, known := range []bool{true, false} {
		tables, err := store.OpenTables(dir, key)
		s.ok(err)
		items := tables.Main().Schema().LabelColumn().Categories
		if strings.Contains(fmt.Sprint(items), "kettle") != known {
			t.Errorf("the table knows %q", items)
		}
		s.ok(errors.Join(erasure.BeginWipe(dir, key, tables), tables.Close()))
		n = s.open(deviceConfig(dir, ""))
		s.hasRows(n, 0)
		s.ok(n.Close())
	}
}

func TestWrongKeyChangesNothing(t *testing.T) {
	s, dir, key := &shop{T: t}, filepath.Join(t.TempDir(), "app"), bytes.Repeat([]byte("ab"), 16)
	encode := base64.StdEncoding.EncodeToString
	with := func(key []byte) string { return deviceConfig(dir, `, "key": "`+encode(key)+`"`) }
	n := s.open(with(key))
	s.ok(errors.Join(n.SetSchema(purchases), errorOf(n.AddRows("purchases", newProduct, "")),
		n.Close()))
	before := s.files(dir)
	for path, text := range before {
		if strings.Contains(text, string(key)) || strings.Contains(text, encode(key)) {
			t.Errorf("%s contains the key", path)
		}
	}
	s.fails(mobile.CodeWrongKey, errorOf(mobile.Open(with(make([]byte, 32)))))
	s.fails(mobile.CodeWrongKey, errorOf(mobile.Open(deviceConfig(dir, ""))))
	if !maps.Equal(before, s.files(dir)) {
		t.Error("a wrong key changed the directory")
	}
	s.hasRows(s.open(with(key)), 1)
}

func TestDeviceWorksErasesAndLeaves(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := newFleet(t)
	n, dir := s.install(60, "")
	s.install(60, "")
	s.submitForDevices("privacy: {updates: plain}\ngoal: 2")
	s.workUntilRelease()

	hour := time.Now().UTC().Hour()
	small, _ := s.install(3,
		fmt.Sprintf(`, "zone": "Asia/Shanghai", "hours": "%d-%d"`, hour, (hour+2)%24))
	s.says(`"releases":1,"done":true,"resting":"the current time is outside`)(small.Work(60))
	const row = `{"pages": 7}`
	s.read(small.Predict("buy", row))

	name, token := s.status(n).Name, s.token(device.Role)
	s.Kill(s.Coordinators()[0])
	s.ok(n.Close())
	n = s.open(deviceConfig(dir, ""))
	id := s.read(n.Predict("buy", row)).Parameters["prediction_id"]
	began := time.Now()
	s.fails(mobile.CodeOffline, errorOf(n.Work(60)))
	tier.Limits.Within(t, "noticing that the device is offline", time.Since(began), 5*time.Second)
	s.fails(mobile.CodeOffline, n.Leave())
	s.fails(mobile.CodeOffline, n.Enrol(token))
	s.fails(mobile.CodeOffline, s.open(deviceConfig(t.TempDir()+"/new", "")).Enrol(token))

	derived := []string{"spool/00.1.1", "carry/00", "personal-00.choir"}
	for _, file := range derived {
		s.ok(os.MkdirAll(filepath.Dir(filepath.Join(dir, file)), 0o700))
		s.ok(os.WriteFile(filepath.Join(dir, file), []byte("derived"), 0o600))
	}
	s.ok(n.Erase())
	for _, file := range derived {
		if _, err := os.Stat(filepath.Join(dir, file)); err == nil {
			t.Errorf("%s was not erased", file)
		}
	}
	const feedback = `{"prediction_id": %q, "outcome": true}`
	s.fails(mobile.CodeInvalid, errorOf(n.Feedback("buy", fmt.Sprintf(feedback, id))))
	s.hasRows(n, 0)
	id = s.read(n.Predict("buy", row)).Parameters["prediction_id"]
	s.says(`"examples":1`)(n.Feedback("buy", fmt.Sprintf(feedback, id)))

	s.ok(s.Restart(s.Coordinators()[0]))
	wrongRole := s.token("node")
	s.ok(n.Leave())
	s.fails(mobile.CodeNotEnrolled, errorOf(n.Work(60)))
	s.fails(mobile.CodeToken, n.Enrol(wrongRole))
	s.ok(n.Enrol(token))
	s.says(`"releases":1`)(n.Work(60))
	s.hasRows(n, 1)
	now := s.status(n)
	if !n.Enrolled() || now.Name == name || now.Damaged != "" || now.Repaired != nil {
		t.Errorf("after leaving as %s: %+v", name, now)
	}
	s.ok(errorOf(s.Operator().RevokeNode(s.Context(), &choirv1.RevokeNodeRequest{Name: now.Name})))
	s.fails(mobile.CodeRevoked, errorOf(n.Work(60)))
}

func TestDeviceWaitsForMaskedRoundsAndKeepsItsRecords(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := newFleet(t)
	n, dir := s.install(90, "")
	for range 3 {
		s.install(90, "")
	}
	s.submitForDevices("privacy: {updates: masked}\ngoal: 4")
	s.says(`"updates":0,"releases":0,"done":false`)(n.Work(6))
	s.workUntilRelease()

	s.ok(n.Close())
	key, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	s.ok(err)
	ledger, err := budget.OpenLedger(dir, key.Sub("identity"))
	s.ok(err)
	s.ok(ledger.Change(func(b *budget.Snapshot) error {
		b.Jobs = map[string]budget.JobAccount{"earlier": {}}
		return nil
	}))
	records := s.files(filepath.Join(dir, "masks"))
	n = s.open(deviceConfig(dir, ""))
	s.ok(errors.Join(n.Erase(), n.Leave(), n.Enrol(s.token(device.Role)), n.Close()))
	if len(records) == 0 || !maps.Equal(records, s.files(filepath.Join(dir, "masks"))) {
		t.Errorf("the %d records of masked rounds were not kept", len(records))
	}
	ledger, err = budget.OpenLedger(dir, key.Sub("identity"))
	s.ok(err)
	if b := ledger.Read(); len(b.Jobs) != 1 || len(b.Succession.Holds) > 0 {
		t.Errorf("the new device's ledger is %+v", b)
	}
}

// withOwner calls f with a profiler label, which all goroutines that f starts inherit. A stack
// cannot identify a goroutine's owner, because it is empty until the goroutine first runs.
func withOwner(owner string, f func()) {
	pprof.Do(context.Background(), pprof.Labels("owner", owner), func(context.Context) { f() })
}

// hasGoroutine reports whether an owner has a goroutine whose stack mentions a name.
func hasGoroutine(owner, name string) bool {
	var stacks strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&stacks, 1) // a Builder does not fail
	for stack := range strings.SplitSeq(stacks.String(), "\n\n") {
		if strings.Contains(stack, `"owner":"`+owner+`"`) && strings.Contains(stack, name) {
			return true
		}
	}
	return false
}

func TestInterruptedWorkLeavesNothingRunning(t *testing.T) {
	tier.Long.Require(t)
	s := newFleet(t)
	n, _ := s.install(3, "")
	for i := range 20 {
		result := make(chan string)
		go withOwner("work", func() { result <- fmt.Sprint(n.Work(60)) })
		s.await("a connection", tier.Timeout,
			func(node.Status) bool { return hasGoroutine("work", "http2Client") })
		s.says(`"added":1`)(n.AddRows("visits",
			`{"pages": 1, "user": "me", "mobile": true, "bought": true}`, fmt.Sprint(i)))
		// Each Erase replaces the node's instance, which the previous Erase has started.
		interrupt := []func() error{n.Pause, n.Pause, n.Pause, n.Erase}[i%4]
		withOwner(fmt.Sprint(i), func() { s.ok(interrupt()) })
		s.says(`"done":false`)(<-result, n.Resume())
		s.await("the goroutines to end", tier.Timeout, func(node.Status) bool {
			return !hasGoroutine("work", "") && !hasGoroutine(fmt.Sprint(i-4), "")
		})
	}
}

func TestNamedNodeWorksErasesAndLeaves(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := newShop(t)
	n := s.apps[0]
	s.says(`"done":true`)(n.Work(15))
	s.ok(errors.Join(n.Pause(), n.Erase()))
	s.hasRows(n, 0)
	s.says("training is paused")(n.Status())
	s.ok(errors.Join(n.Leave(), n.Close(), s.apps[1].Close()))
	s.fails(mobile.CodeNotEnrolled, errorOf(mobile.Open(s.configs[0])))
	for i, config := range s.configs {
		config = strings.Replace(config, fmt.Sprintf(`"name": "app%d"`, i), `"device": true`, 1)
		s.fails(mobile.CodeInvalid, errorOf(mobile.Open(config)))
	}
}
