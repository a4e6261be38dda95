package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/node"
	"choir.example/node/store"

	"google.golang.org/grpc/test/bufconn"
)

// harm is a kind of file damage. Its function returns the damaged content, or nil to remove the
// file.
type harm struct {
	name string
	do   func(file []byte) []byte
}

func flipAt(at func(size int) int) func([]byte) []byte {
	return func(file []byte) []byte {
		file = append([]byte{}, file...)
		if len(file) > 0 {
			file[at(len(file))] ^= 1
		}
		return file
	}
}

var harms = []harm{
	{"a bit flipped near the start", flipAt(func(size int) int { return min(6, size-1) })},
	{"a bit flipped in the middle", flipAt(func(size int) int { return size / 2 })},
	{"emptied", func([]byte) []byte { return []byte{} }},
	{"cut", func(file []byte) []byte { return file[:len(file)/3] }},
	{"removed", func([]byte) []byte { return nil }},
	{"wiped", func(file []byte) []byte { return make([]byte, len(file)) }},
}

// damagedShop is a node that has used every feature, with a record of its state before any damage.
type damagedShop struct {
	*life
	*lifeShop
	files     map[string][]byte // by path in the node's directory
	withdrawn map[string][]byte // the saved file of a release that was later recalled
	sound     *node.Status
	tables    []store.Table
	answer    string
	step      string // shown in failure messages
}

// The test walks the node's directory, so it also covers files that future versions add.
func TestDamageToEachFile(t *testing.T) {
	tier.Long.Require(t)
	exhaustive := tier.Soak.Enabled()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := &damagedShop{life: newLife(t, 0)}
		defer d.end()
		if fault := faultOf(d.doEverything); fault != nil {
			t.Fatal(fault.text)
		}
		cases := 0
		try := func(h harm, names ...string) {
			cases++
			if fault := faultOf(func() { d.suffer(h, names) }); fault != nil {
				t.Errorf("%s %s, %s: %s", strings.Join(names, " and "), h.name, d.step, fault.text)
			}
		}
		for i, name := range slices.Sorted(maps.Keys(d.files)) {
			for j, h := range harms {
				isSpare := strings.HasPrefix(name, "spare/")
				inVersion := j == 0 && strings.HasPrefix(name, "release-")
				ofRows := name == store.FileName && j == 0 || name == journalFile && h.name == "wiped" ||
					filepath.Base(name) == store.FileName && h.name == "removed"
				if exhaustive || inVersion || ofRows || j == i%len(harms) && !isSpare {
					try(h, name)
				}
				// Removing both copies resets the node, unless other files show that they existed.
				known := h.name != "removed" || slices.Contains([]string{"ledger", "erasures"}, name)
				if d.hasSpare(name) && known && (exhaustive || j == 1 || h.name == "removed") {
					try(h, name, "spare/"+name)
				}
			}
		}
		t.Logf("%d cases in %d files", cases, len(d.files))
	})
}

func (d *damagedShop) doEverything() {
	d.foundCluster()
	d.write("visits.yaml", "{name: visits, unit: visit, label: y, columns: [{name: id, key: true},\n"+
		"  {name: who, owner: true}, {name: x, kind: numeric, max: 10},\n"+
		"  {name: y, kind: boolean, required: true}]}\n")
	d.write("notes.yaml", "{name: notes, unit: note, label: z, columns: [{name: who, owner: true},\n"+
		"  {name: w, kind: numeric, max: 10}, {name: z, kind: boolean, required: true}]}\n")
	visits := "id,who,x,y\n"
	for i := range 120 {
		visits += fmt.Sprintf("%d,customer-%d,%d,%v\n", i, i%12, i%10, i%10 > 4)
	}
	d.write("visits.csv", "%s", visits)
	d.write("notes.csv", "who,w,z\ncustomer-5,1,true\ncustomer-6,2,false\n")
	for _, name := range []string{"n3", "n2", "n1"} {
		d.lifeShop = &lifeShop{name: name}
		d.shops = append(d.shops, d.lifeShop)
		d.write(name+".yaml", "name: %[1]s\ndir: %[1]s\nkeep: 900d\nvariant: float32\n"+
			"serve_worse: true\nerasures: {delay: 30d}\n", name)
		d.switchOn(d.lifeShop)
		d.stop()
		d.importAll()
		d.switchOn(d.lifeShop)
	}
	d.runJob("first", "model: m")
	d.runJob("second", "model: m\nseed: 2")
	d.withdrawn = d.readFiles()
	maps.DeleteFunc(d.withdrawn,
		func(name string, _ []byte) bool { return !strings.HasPrefix(name, "release-") })
	d.choir("model recall m --version 2 --reason why --yes")
	d.runJob("masked", "publish: none\nprivacy: {updates: masked}")
	d.runJob("private", "publish: none\nprivacy: {protect: example, epsilon: 2, user: ''}")
	d.choir("privacy erase --owner-file %s --nodes n1 --reason why --context ./olga",
		d.write("owner", "customer-2\n"))
	time.Sleep(10 * time.Second)
	d.choir("cluster rotate-root --new-root-key ./root-2.key --yes %s", lifeRoot)
	time.Sleep(time.Minute)
	d.runJob("recurring", "model: other\nstrategy: {name: scaffold}\nevery: 30d")
	for _, s := range d.shops {
		s.stop()
	}
	d.choir("data erase --owner customer-1 --yes --config ./n1.yaml")
	d.must(d.start(true))
	d.sendAll()
	d.sound, d.tables, d.answer = d.status(), d.node.Tables().List(), d.predict()
	running := d.readFiles()
	d.stop()
	d.files = d.readFiles()
	for name, file := range running { // keep the table files as they would be after a kill
		if isOfTable(name) {
			d.files[name] = file
		}
	}
	manual, err := os.ReadFile("../../docs/reference/files.md")
	d.must(err)
	for name := range d.files {
		top, _, _ := strings.Cut(name, "/")
		if top, _, _ = strings.Cut(top, "-"); !bytes.Contains(manual, []byte("`"+top)) {
			d.t.Errorf("docs/reference/files.md does not list %s", name)
		}
	}
	for _, name := range []string{"ledger", "roots", "heads", "orders", "erasures", "store.erased",
		"store.expiry", "masks/", "carry/", "tables/", "release-", journalFile} {
		if !strings.Contains(fmt.Sprint(slices.Collect(maps.Keys(d.files))), name) {
			d.failf(ruleWorks, "the node has no %s, so it has not done everything", name)
		}
	}
}

func (d *damagedShop) importAll() {
	for _, table := range []string{"visits", "notes"} {
		d.choir("data import --schema ./%[1]s.yaml ./%[1]s.csv --config ./%s.yaml", table, d.name)
	}
}

const (
	journalFile = store.FileName + ".journal"
	sentRows    = 4 // rows sent to each table
)

func isOfTable(name string) bool {
	return slices.Contains([]string{store.FileName, store.KeysFileName, journalFile},
		filepath.Base(name))
}

// sendAll sends single rows by HTTP, so that each table has a journal.
func (d *damagedShop) sendAll() {
	for i := range sentRows {
		for table, body := range map[string]string{
			"visits": fmt.Sprintf("id,who,x,y\nsent-%d,customer-7,%[1]d,true\n", i),
			"notes":  fmt.Sprintf("who,w,z\ncustomer-7,%d,true\n", i),
		} {
			refusal := d.send(d.lifeShop, "tables/"+table+"/rows", []byte(body), new(any))
			if refusal != "" {
				d.failf(ruleWorks, "rows for %s: %s", table, refusal)
			}
		}
	}
}

func (d *damagedShop) runJob(name, keys string) {
	d.writeJobFile("name: %s\nschema: visits.yaml\narchitecture: {name: mlp, hidden: [2]}\n"+
		"rounds: 2\nminimum_cohort: 3\nstudent_rows: 16\nstudent_epochs: 1\n%s\n", name, keys)
	d.choir("job submit ./job.yaml")
	time.Sleep(time.Minute)
}

func (d *damagedShop) readFiles() map[string][]byte {
	files, dir := map[string][]byte{}, os.DirFS(d.path("n1"))
	d.must(fs.WalkDir(dir, ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			files[name], err = fs.ReadFile(dir, name)
		}
		return err
	}))
	return files
}

// hasSpare reports whether a file has a complete second copy.
func (d *damagedShop) hasSpare(name string) bool {
	return d.files["spare/"+name] != nil && !strings.HasPrefix(name, "release-")
}

// put replaces one of the node's files, or removes it if file is nil.
func (d *damagedShop) put(name string, file []byte) {
	path := d.path("n1/" + name)
	d.must(errors.Join(os.RemoveAll(path), os.MkdirAll(filepath.Dir(path), 0o700)))
	if file != nil {
		d.must(os.WriteFile(path, file, 0o600))
	}
}

// start starts the node, online or offline, and waits until it is idle.
func (d *damagedShop) start(online bool) error {
	file, err := localnode.ReadConfig(d.path("n1.yaml"))
	d.must(err)
	cfg := file.Config()
	cfg.Control, cfg.Alone, d.port = false, false, bufconn.Listen(16<<10)
	deps := node.Deps{Log: d.log("n1"), Dial: d.network.Dialer("n1"), Now: time.Now,
		Rand: testseed.Reader(d.t, "node"), Listener: d.port}
	if !online {
		deps.Dial = func(context.Context, string) (net.Conn, error) { return nil, errors.New("no line") }
	}
	n, err := node.New(cfg, deps)
	if err != nil {
		return err
	}
	d.node = n
	d.stop = d.daemon(func(ctx context.Context) error { return errors.Join(n.Run(ctx), n.Close()) })
	time.Sleep(time.Second)
	if online {
		time.Sleep(15 * time.Second)
	}
	return nil
}

func (d *damagedShop) status() *node.Status {
	s, err := d.node.Status()
	d.must(err)
	return s
}

// predict returns the node's prediction and the release that made it, or the error.
func (d *damagedShop) predict() string {
	var answer struct {
		Version string `json:"model_version"`
		Outputs []any
	}
	refusal := d.send(d.lifeShop, "models/m/infer",
		[]byte(`{"inputs":[{"name":"x","shape":[1],"datatype":"FP32","data":[7]}]}`), &answer)
	return cmp.Or(refusal, fmt.Sprint(answer))
}

// suffer damages files of the healthy node, starts it, applies the suggested fix, and checks the
// result.
func (d *damagedShop) suffer(h harm, names []string) {
	defer func() { d.stop() }()
	d.must(os.RemoveAll(d.path("n1")))
	for name, file := range d.files {
		if slices.Contains(names, name) {
			file = h.do(file)
		}
		d.put(name, file)
	}
	name := names[0]
	if name == "orders" && len(names) > 1 { // simulate a crash in the middle of the recall
		for name, file := range d.withdrawn {
			d.put(name, file)
		}
	}
	d.step = "without a line"
	if err := d.start(false); err != nil {
		if !strings.HasPrefix(name, "keys/") && (name != "identity" || len(names) == 1) {
			d.failf(ruleWorks, "the node does not start: %v", err)
		}
		d.follow(err.Error())
		d.must(d.start(false))
	}
	lostRecalls := name == "orders" && len(names) > 1
	d.checkSafe(!lostRecalls && !strings.HasPrefix(name, "release-"))
	if lostRecalls && len(d.status().Models) > 0 {
		d.failf(ruleWorks, "it serves a model without knowing its recalls")
	}
	d.stop()

	d.step = "with its line"
	d.must(d.start(true))
	d.checkSafe(true)
	damage := d.status().Damaged
	if damage != "" {
		if len(names) == 1 && d.hasSpare(name) {
			d.failf(ruleWorks, "the spare does not repair it: %s", damage)
		}
		d.expect(d.choir("cluster nodes"), ", damaged")
		d.stop()
		d.checkDataCommands(name)
		d.step = "after the fix for: " + damage
		d.follow(damage)
		d.must(d.start(true))
	} else if len(names) == 1 && d.hasSpare(name) {
		d.expect(fmt.Sprint(d.status().Repaired), name+" restored from its spare")
	}
	if name == store.FileName && h.name == "removed" {
		d.expect(fmt.Sprint(d.status().Repaired), "store.db was missing")
	}
	if isOfTable(name) {
		d.checkLoss(h, name, damage+fmt.Sprint(d.status().Repaired))
		d.importAgain()
	}
	d.checkSound()
}

// checkDataCommands checks that no command reports a damaged node as healthy or empty.
func (d *damagedShop) checkDataCommands(name string) {
	switch name {
	case store.ErasedFileName:
		_, messages, ok := d.command("data repair --yes --config ./n1.yaml")
		if ok || !strings.Contains(messages, "run choir data erase for each customer") {
			d.failf(ruleWorks, "data repair: success %v, and it says: %s", ok, messages)
		}
	case journalFile: // a table that cannot be opened is identified by its file name
		d.expect(d.choir("data list --table store.db --config ./n1.yaml"), "cannot be listed")
	}
}

// checkLoss checks that damage to a table's file has not lost too many rows. told is the node's
// message.
func (d *damagedShop) checkLoss(h harm, name, told string) {
	table, limit := "visits", 0
	if strings.HasPrefix(name, "tables/") {
		table = "notes"
	}
	switch base := filepath.Base(name); {
	// at most one block is lost
	case base == store.FileName && h.name == "a bit flipped in the middle":
		limit = rowsIn(d.tables, table) - min(sentRows, rowsIn(d.tables, table)-sentRows)
	case strings.Contains(h.name, "flipped"):
	case base == journalFile:
		limit = sentRows - 1 // the first row sent started the journal
	default:
		limit = math.MaxInt
	}
	for _, before := range d.tables {
		lost := rowsIn(d.tables, before.Name) - rowsIn(d.node.Tables().List(), before.Name)
		if lost > 0 && (before.Name != table || lost > limit || told == "[]") {
			d.failf(ruleWorks, "table %s has lost %d rows; the node said: %s", before.Name, lost, told)
		}
	}
}

func rowsIn(tables []store.Table, name string) (n int) {
	for _, table := range tables {
		if table.Name == name {
			n += table.Rows[store.Train] + table.Rows[store.Validation] + table.Rows[store.Held]
		}
	}
	return n
}

// importAgain repeats the file import and the batches of a table that has lost rows.
func (d *damagedShop) importAgain() {
	if !maps.Equal(d.status().Rows, d.sound.Rows) {
		d.stop()
		d.importAll()
		d.must(d.start(true))
		d.sendAll()
	}
}

// checkSafe checks the invariants that must hold while the node is damaged.
func (d *damagedShop) checkSafe(mustServe bool) {
	s := d.status()
	isM := func(m node.ModelInUse) bool { return m.Name == "m" }
	got := d.predict()
	if got != d.answer && (mustServe || slices.ContainsFunc(s.Models, isM)) {
		d.failf(ruleWorks, "it answers %s, want %s", got, d.answer)
	}
	if held := s.Spent != nil && s.Spent.Standing != nil; !held {
		d.checkSpent(s)
	}
	if s.Rows[store.Train] > d.sound.Rows[store.Train] {
		d.failf(ruleWorks, "hidden rows are back: %v, want %v", s.Rows, d.sound.Rows)
	}
	d.checkErased()
}

func (d *damagedShop) checkSpent(s *node.Status) {
	if s.Spent == nil || s.Spent.Epsilon < d.sound.Spent.Epsilon-1e-9 || s.Spent.Standing != nil {
		d.failf(ruleWorks, "it has spent %+v, want %+v", s.Spent, d.sound.Spent)
	}
}

// checkErased sends the node a row of the erased customer. It returns the error with which the row
// was rejected.
func (d *damagedShop) checkErased() error {
	table, err := d.node.Tables().Find("visits")
	if err != nil {
		return err
	}
	done, err := table.Import(d.t.Context(), strings.NewReader("id,who,x,y\n1,customer-1,1,false\n"),
		store.Source{Name: "again.csv"})
	if err == nil && done.Added > 0 {
		d.failf(ruleWorks, "the erased customer is back")
	}
	return err
}

// checkSound checks that the node is in the same state as before the damage.
func (d *damagedShop) checkSound() {
	d.checkSafe(true)
	d.must(d.checkErased())
	s := d.status()
	d.checkSpent(s)
	if s.Damaged != "" || s.Resting != "" || !maps.Equal(s.Rows, d.sound.Rows) ||
		len(s.Erasures) != 1 {
		d.failf(ruleWorks, "damage %q, rests %q, erasures %v, rows %v; want rows %v", s.Damaged,
			s.Resting, s.Erasures, s.Rows, d.sound.Rows)
	}
}

// cureStep matches the steps of the fix that a message gives to the node owner.
var cureStep = regexp.MustCompile(`remove (/\S+) and (/[^\s,]+)|restore a copy of (/[^\s,;]+)|` +
	`choir ((?:node|data)(?: (?:succeed|erase|repair|drop \S+|--[a-z-]+(?: FILE)?))+)|` +
	`restore the matching pair|restore it from a copy|` +
	`(/\S+) is missing[^;]*; (?:put it back|restore the missing file)`)

// follow performs the steps in a message, in order, while the node is stopped.
func (d *damagedShop) follow(message string) {
	steps := cureStep.FindAllStringSubmatch(message, -1)
	if len(steps) == 0 {
		d.failf(ruleWorks, "no fix in: %s", message)
	}
	for _, step := range steps {
		copied, command := strings.TrimSuffix(step[3]+step[5], "."), step[4]
		switch {
		case step[1] != "":
			d.must(errors.Join(os.Remove(step[1]), os.Remove(step[2])))
		case copied != "":
			for name, file := range d.files {
				if strings.HasPrefix(d.path("n1/"+name), copied) {
					d.put(name, file)
				}
			}
		case command == "":
			d.put("keys/data.key", d.files["keys/data.key"])
			d.put("keys/unseal.key", d.files["keys/unseal.key"])
		case command == "node --join-file FILE":
			d.knows = ""
			d.switchOn(d.lifeShop)
			d.stop()
		case command == "data erase": // for each customer who was erased
			d.choir("%s --owner customer-1 --yes --config ./n1.yaml", command)
		case command == "data repair": // asks before dropping rows, and may suggest another fix
			out, messages, ok := d.command(command + " --yes --config ./n1.yaml")
			if !ok {
				d.follow(strings.ReplaceAll(out+messages, "choir data repair", ""))
			}
			return
		default:
			d.choir("%s --config ./n1.yaml", command)
		}
	}
}

func TestLostLedgerGivesNoBudgetBack(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	moveShop(t, ownLimit, func(m *removal, n1 *lifeShop) {
		m.train(2, "", shops(n1), n1)
		n1.stop()
		m.must(errors.Join(os.Remove(m.path("n1/ledger")), os.Remove(m.path("n1/spare/ledger"))))
		m.on(n1, true, "fix: run choir node succeed --trust-log", "node status")
		m.on(n1, true, "has spent an unknown epsilon", "node status")
		m.wantText(m.choir("cluster nodes"), "n1: the node has lost its privacy ledger")
		m.train(1, "", shops(n1))
		m.on(n1, false, "--trust-log", "node retire --successor n2 --yes ./final")
		m.on(n1, true, "", "node succeed --trust-log")
		if got := m.status(n1).Spent; got.Epsilon < 1.99 || got.Standing != nil {
			m.failf(ruleWorks, "after the fix: %+v", got)
		}
		m.train(1, "", shops(n1), n1)
		m.train(2.5, "", shops(n1))
	})
}
