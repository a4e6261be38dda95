package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/coordinatorfile"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/coordinator"
	"choir.example/internal/job/protect"
	"choir.example/internal/testutil/slowline"
	"choir.example/internal/testutil/testseed"
	"choir.example/node"
	"choir.example/node/store"
	"choir.example/simulate/federation"

	"google.golang.org/grpc/test/bufconn"
)

// life is a federation under test, together with the reference model of what its users expect.
type life struct {
	lifeModel
	t    *testing.T
	seed uint64
	rng  *rand.Rand
	kind labelKind
	dir  string

	network         *federation.Network
	coordinators    int    // number started so far; only the last one is running
	address, root   string // the running coordinator's address; the root's fingerprint
	stopCoordinator func()
	shops           []*lifeShop
	stops           []func()

	taken  []lifeStep
	story  []string
	counts map[string]int
	fault  *lifeFault
}

// lifeShop is a node, and the raw rows that its owner has given it.
type lifeShop struct {
	name string
	line slowline.Link
	node *node.Node // nil while the shop is off
	port *bufconn.Listener
	stop func()

	knows             string // coordinator address that the shop has stored
	fingerprint       string // the shop's line in a file of pinned peers
	growth            int    // version of the shop's schema
	train, validation []*rawRow
	imports           []lifeImport // imports of training rows
	erased            *rawRow      // a row of the last deleted import or erased customer, or nil
	blocked           []*rawRow    // rows of erased customers
	notes             []int64      // customers of the rows in the shop's second table
	pinned            time.Time    // when the owner began to require masks; zero if never
	moved             time.Time    // when the shop moved to its machine; zero if it did not
	lost              []string     // names of the shop's lost machines
	alone             bool         // true if the shop trains local models
	replaced          []string     // values that corrections have overwritten
	withholds         bool         // true if the shop's schema marks no column as shareable

	failure atomic.Pointer[lifeFailure] // nil unless the shop is about to fail
}

type lifeImport struct {
	id   string
	rows []*rawRow
}

func newLife(t *testing.T, seed uint64) *life {
	time.Sleep(time.Until(time.Date(2040, 1, 1, 0, 0, 0, 0, time.UTC)))
	// in memory, because a test syncs thousands of files
	dir, err := os.MkdirTemp("/dev/shm", "choir-life-")
	if err != nil {
		dir = t.TempDir()
	}
	return &life{t: t, seed: seed, dir: dir, rng: rand.New(rand.NewPCG(seed, 0)),
		kind: labelKinds[seed%uint64(len(labelKinds))], lifeModel: newLifeModel(),
		network: federation.NewMemoryNetwork(),
		counts:  map[string]int{}}
}

func (l *life) end() {
	for _, stop := range slices.Backward(l.stops) {
		stop()
	}
	time.Sleep(time.Minute) // let the gossip timers expire
	_ = os.RemoveAll(l.dir)
}

// tell adds a line to the trace that is printed on failure.
func (l *life) tell(format string, args ...any) {
	line := strings.ReplaceAll(fmt.Sprintf(format, args...), l.dir+"/", "")
	l.story = append(l.story, line)
	if lifeOnly() != "" {
		l.t.Log(line)
	}
}

func (l *life) log(name string) *slog.Logger {
	if lifeOnly() == "" {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(l.t.Output(), nil)).With("at", name)
}

func (l *life) must(err error) {
	if err != nil {
		l.failf(ruleWorks, "%v", err)
	}
}

func (l *life) path(name string) string { return filepath.Join(l.dir, name) }

func (l *life) write(name, format string, args ...any) string {
	l.must(os.WriteFile(l.path(name), fmt.Appendf(nil, format, args...), 0o600))
	return l.path(name)
}

// writeJobFile writes job.yaml. A job without privacy settings gets plain updates, which any number
// of shops and every kind of model can have.
func (l *life) writeJobFile(format string, args ...any) string {
	const plain = "privacy: {updates: plain}"
	text := strings.TrimSpace(fmt.Sprintf(format, args...))
	switch {
	case strings.Contains(text, "privacy:"):
	case strings.HasPrefix(text, "{"):
		text = strings.TrimSuffix(text, "}") + ", " + plain + "}"
	default:
		text += "\n" + plain
	}
	return l.write("job.yaml", "%s\n", text)
}

// command runs choir, as the operator unless the line names a context. ./ refers to the test's
// directory. A command that blocks is interrupted after 30 seconds.
func (l *life) command(line string) (out, messages string, ok bool) {
	if !strings.Contains(line, "--context") {
		line += " --context ./ops"
	}
	ctx, cancel := context.WithTimeout(l.t.Context(), 30*time.Second)
	defer cancel()
	// A command that opens a stopped node lowers the process's memory limit and then restores it.
	// Two parallel tests could leave the limit low, and the garbage collector would then run
	// constantly.
	defer debug.SetMemoryLimit(math.MaxInt64)
	var stdout, stderr strings.Builder
	code := run(ctx, strings.Fields(strings.ReplaceAll(line, "./", l.dir+"/")),
		&cli.Terminal{Out: &stdout, Err: &stderr, ScryptWork: 1, Dial: l.network.Dialer("people")})
	if code == exitUsage {
		l.failf(ruleWorks, "choir %s: %s", line, &stderr)
	}
	return stdout.String(), stderr.String(), code == exitOK
}

// try runs a command that is allowed to fail, and adds it to the trace.
func (l *life) try(format string, args ...any) (out string, ok bool) {
	line := fmt.Sprintf(format, args...)
	out, messages, ok := l.command(line)
	l.tell("   choir %s: %.300s", line, strings.Join(strings.Fields(messages+out), " "))
	return out, ok
}

// choir runs a command that must succeed.
func (l *life) choir(format string, args ...any) string {
	line := fmt.Sprintf(format, args...)
	out, messages, ok := l.command(line)
	if !ok {
		l.failf(ruleWorks, "choir %s: %s%s", line, out, messages)
	}
	return out
}

// read runs a command that the checks repeat after each step. It skips the parser, which would
// take much of the test's time.
func (l *life) read(into any, run func(context.Context, *cli.Terminal) error) {
	var out bytes.Buffer
	l.must(run(l.t.Context(), &cli.Terminal{Out: &out, Err: io.Discard, Dial: l.network.Dialer("people")}))
	l.must(json.Unmarshal(out.Bytes(), into))
}

func (l *life) flags() client.ListFlags {
	return client.ListFlags{ContextFlag: client.ContextFlag{Context: l.path("ops")},
		OutputFlag: cli.OutputFlag{Output: "json"}}
}

// daemon runs f until the returned function is called or the test ends.
func (l *life) daemon(f func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(l.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := f(ctx); err != nil && !errors.Is(err, coordinator.ErrRemoved) && ctx.Err() == nil {
			l.t.Errorf("seed %d: %v", l.seed, err)
		}
	})
	stop = func() { cancel(); wg.Wait() }
	l.stops = append(l.stops, stop)
	return stop
}

const lifeRoot = "--root-key ./root.key --passphrase-file ./pass"

// foundCluster creates a federation with one coordinator and an officer.
func (l *life) foundCluster() {
	l.write("pass", "many voices, one song\n")
	l.bootstrapCoordinator()
	f, err := client.Open(l.path("ops"))
	l.must(err)
	l.root = f.Root
	l.choir("credential request officer --name olga --out ./olga.csr --context ./olga")
	l.choir("credential create officer --request ./olga.csr --out ./olga.crt %s", lifeRoot)
	l.choir("credential install ./olga.crt --context ./olga --from ./ops")
}

// found creates the federation and adds four shops with rows.
func (l *life) found() {
	l.foundCluster()
	l.writeSchema()
	for i, variant := range []string{"float32", "float32", "float32", "int8"} {
		s := &lifeShop{name: fmt.Sprint("n", i+1), withholds: i == 2}
		l.shops = append(l.shops, s)
		l.write(s.name+".yaml", "name: %[1]s\ndir: %[1]s\nvariant: %s\nkeep: %dd\nmemory: %dMiB\n"+
			"queries: exact\nerasures: {delay: 5m}\n",
			s.name, variant, lifeKeep/(24*time.Hour), 48<<i)
		l.switchOn(s)
		l.setSchema(s)
		l.importRows(s, store.Train, 160, false)
		// only the last shop has enough rows to compare releases
		l.importRows(s, store.Validation, 40+80*(i/3), false)
	}
}

// configureCoordinator writes the configuration of the next coordinator.
func (l *life) configureCoordinator(address string) {
	l.coordinators, l.address = l.coordinators+1, address
	l.write("c.yaml", "name: c%[1]d\ndir: c%[1]d\ncluster: shop\naddress: %s\n", l.coordinators, address)
}

// bootstrapCoordinator is the equivalent of choir coordinator --bootstrap.
func (l *life) bootstrapCoordinator() {
	c := new(commandLine).Coordinator.Run
	c.Operator, c.Context = "ops", l.path("ops")
	c.RootKey, c.Passphrase = l.path("root.key"), l.path("pass")
	l.configureCoordinator("127.0.0.1:1")
	l.startCoordinator(func(_ context.Context, cfg coordinator.Config, deps coordinator.Deps) error {
		return c.FoundFederation(&cli.Terminal{Err: io.Discard, ScryptWork: 1}, cfg, deps)
	})
}

// joinCoordinator is the equivalent of choir coordinator --join. The new coordinator waits for
// approval.
func (l *life) joinCoordinator(address string) {
	c := new(commandLine).Coordinator.Run
	c.Join = l.token("coordinator")
	l.configureCoordinator(address)
	join := func(ctx context.Context, cfg coordinator.Config, deps coordinator.Deps) error {
		listener, err := l.network.Relisten(cfg.Name, cfg.Address)
		if err != nil {
			return err
		}
		deps.Listener = listener
		return c.JoinFederation(ctx, cfg, deps)
	}
	l.startCoordinator(join)
}

// enrol performs the first step of choir node --join-file.
func (l *life) enrol(cfg node.Config, deps node.Deps) {
	c := new(commandLine).Node.Run
	c.Join, c.Context = l.token("node"), l.path("ops")
	l.must(c.Enrol(l.t.Context(), cfg, deps))
}

// startCoordinator is the equivalent of choir coordinator on the in-memory network. If furnish is
// not nil, it is called first to prepare the coordinator.
func (l *life) startCoordinator(furnish func(context.Context, coordinator.Config, coordinator.Deps) error) {
	file, err := coordinatorfile.Read(l.path("c.yaml"))
	l.must(err)
	deps := coordinator.Deps{Log: l.log(file.Name), Dial: l.network.Dialer(file.Name), Now: time.Now,
		Rand: testseed.Reader(l.t, file.Name)}
	l.stopCoordinator = l.daemon(func(ctx context.Context) (err error) {
		if furnish != nil {
			err = furnish(ctx, file.Config(), deps)
		}
		if err == nil {
			deps.Listener, err = l.network.Relisten(file.Name, file.Address)
		}
		if err != nil {
			return err
		}
		c, err := coordinator.New(file.Config(), deps)
		if err != nil {
			return err
		}
		return c.Run(ctx)
	})
	time.Sleep(5 * time.Second)
}

func (l *life) token(role string) string {
	_ = os.Remove(l.path("token"))
	l.choir("token create --role %s --out ./token", role)
	return l.path("token")
}

// switchOn is the equivalent of choir node, without sockets. A shop that has no valid coordinator
// address gets a new token.
func (l *life) switchOn(s *lifeShop) {
	file, err := localnode.ReadConfig(l.path(s.name + ".yaml"))
	l.must(err)
	cfg := file.Config()
	cfg.Control, cfg.Alone, s.port = false, s.alone, bufconn.Listen(16<<10)
	deps := node.Deps{Log: l.log(s.name), Dial: s.line.WrapDialer(l.network.Dialer(s.name)),
		Now:  time.Now,
		Rand: testseed.Reader(l.t, s.name), Listener: s.port, Trainer: file.Trainer,
		Chance: protect.FromStream(testseed.Reader(l.t, s.name))}
	deps.Observe.Step = s.failInStep
	if s.knows != l.address {
		s.knows = l.address
		l.enrol(cfg, deps)
		s.fingerprint = cmp.Or(s.fingerprint, l.choir("node fingerprint --config ./%s.yaml", s.name))
	}
	n, err := node.New(cfg, deps)
	l.must(err)
	s.node = n
	s.stop = l.daemon(func(ctx context.Context) error { return errors.Join(n.Run(ctx), n.Close()) })
}

// running returns the shops that are switched on.
func (l *life) running() []*lifeShop {
	return slices.DeleteFunc(slices.Clone(l.shops), func(s *lifeShop) bool { return s.node == nil })
}

func (l *life) writeSchema() {
	l.write(fmt.Sprintf("schema-%d.yaml", l.growth()), "%s", l.schemaText())
}

func (l *life) schemaText() string {
	id := "ignore: [id], columns: ["
	if l.keyed() {
		id = "columns: [{name: id, key: true},"
	}
	return strings.Replace(l.kind.schema(l.values[l.growth()]), "ID", id, 1)
}

// storeOf returns the table of a running shop that jobs train on.
func (l *life) storeOf(s *lifeShop) *store.Store {
	table, err := s.node.Tables().Find(l.table())
	l.must(err)
	return table
}

// setSchema gives a shop the newest schema. Running nodes have no control socket in this test, so
// this step and those that import and delete rows call the store directly.
func (l *life) setSchema(s *lifeShop) {
	s.growth = l.growth()
	path := l.path(fmt.Sprintf("schema-%d.yaml", s.growth))
	if l.kind.hasOrders() && s.withholds {
		path = l.write("own.yaml", "%s", strings.Replace(l.schemaText(), "shareable: true,", "", 1))
	}
	if s.node == nil {
		l.choir("data schema --config ./%s.yaml %s", s.name, path)
		return
	}
	schema, err := rowsfile.ReadTableSchema(path)
	l.must(err)
	_, err = s.node.Tables().SetSchema("", schema)
	l.must(err)
}

func (l *life) importRows(s *lifeShop, part store.Part, n int, wrong bool) {
	rows, _ := l.drawRows(n, s.growth, wrong)
	done := l.importExport(s, part, rows)
	if part == store.Train {
		s.train, s.imports = append(s.train, rows...), append(s.imports, lifeImport{done.Import.ID, rows})
	} else {
		s.validation = append(s.validation, rows...)
	}
}

// importExport imports rows into the table that jobs train on, which reports their labels.
func (l *life) importExport(s *lifeShop, part store.Part, rows []*rawRow) store.Imported {
	reportLabels(rows, newestTime(rows))
	return l.importFile(s, l.table(), part, l.export(rows))
}

func (l *life) importFile(s *lifeShop, name string, part store.Part, text string) (done store.Imported) {
	if s.node == nil {
		l.must(json.Unmarshal([]byte(l.choir("data import --config ./%s.yaml --table %s --part %s "+
			"--exports rows -o json %s", s.name, name, part, l.write("rows.csv", "%s", text))),
			&done))
		return done
	}
	table, err := s.node.Tables().Find(name)
	l.must(err)
	done, err = table.Import(l.t.Context(), strings.NewReader(text),
		store.Source{Name: "rows.csv", Part: part, Exports: store.ExportsRows})
	l.must(err)
	return done
}

// post sends a request about the model to a shop's prediction server. It returns the error message,
// if any.
func (l *life) post(s *lifeShop, route string, body, into any) (refusal string) {
	text, err := json.Marshal(body)
	l.must(err)
	return l.send(s, "models/m/"+route, text, into)
}

func (l *life) send(s *lifeShop, route string, text []byte, into any) (refusal string) {
	token, err := os.ReadFile(l.path(s.name + "/http.token"))
	l.must(err)
	req, _ := http.NewRequest("POST", "http://localhost/v2/"+route, bytes.NewReader(text))
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	reply, err := (&http.Transport{DisableKeepAlives: true, DisableCompression: true,
		DialContext: func(context.Context, string, string) (net.Conn, error) { return s.port.Dial() },
	}).RoundTrip(req)
	l.must(err)
	defer reply.Body.Close()
	text, err = io.ReadAll(reply.Body)
	l.must(err)
	if reply.StatusCode != http.StatusOK {
		return string(text)
	}
	l.must(json.Unmarshal(text, into))
	return ""
}
