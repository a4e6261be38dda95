package state_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/eval"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/sortedmap"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
)

// A transcript is a scenario file in testdata. It consists of these lines:
//
//	# a comment
//	== name of a stage ==
//	include STORY             run the commands of that transcript first
//	term N                    the following entries have this term
//	index N                   the next entry has this index
//	> command                 a choirv1.Command as protobuf text; see expand for macros
//
// Each command is followed by its result: its index and "ok" or the rejection, each field of the
// state that changed, and each record that was appended to the audit log.
type transcript struct {
	name  string
	lines []string
}

func transcripts(t testing.TB) []transcript {
	t.Helper()
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no transcripts: %v", err)
	}
	var out []transcript
	for _, f := range files {
		out = append(out, load(t, strings.TrimSuffix(filepath.Base(f), ".txt")))
	}
	return out
}

func load(t testing.TB, name string) transcript {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("testdata", name+".txt"))
	if err != nil {
		t.Fatal(err)
	}
	return transcript{name, strings.Split(strings.TrimSuffix(string(b), "\n"), "\n")}
}

// entry is one log entry as Raft passes it to Apply.
type entry struct {
	index, term uint64
	data        []byte
}

// telling is an entry together with the state of its transcript before that entry.
type telling struct {
	entry
	before *state.State // the state before the entry
}

// play passes the transcript's commands to f in order, starting with those of included transcripts.
// It returns the transcript's lines, with the output of f below each command.
func (tr transcript) play(t testing.TB, f func(stage string, e entry) []string) (told []string) {
	t.Helper()
	return tr.from(t, &telling{entry{term: 1}, state.New()}, f)
}

func (tr transcript) from(
	t testing.TB, e *telling, f func(stage string, e entry) []string,
) (told []string) {
	t.Helper()
	stage := ""
	for n, line := range tr.lines {
		word, rest, _ := strings.Cut(line, " ")
		var err error
		var below []string
		switch word {
		case ">":
			e.index++
			if e.data, err = command(e.privacy(e.restored(e.signed(e.ordered(rest))))); err == nil {
				below = f(stage, e.entry)
				e.before, _ = state.Apply(e.before, e.index, e.term, e.data) // f reports rejections
			}
		case "==":
			stage = strings.Trim(rest, "= ")
		case "term":
			e.term, err = strconv.ParseUint(rest, 10, 64)
		case "index":
			e.index, err = strconv.ParseUint(rest, 10, 64)
			e.index--
		case "include":
			load(t, rest).from(t, e, f)
		case "#":
		default:
			if line != "" {
				continue // skip the recorded results of commands
			}
		}
		if err != nil {
			t.Fatalf("testdata/%s.txt:%d: %v", tr.name, n+1, err)
		}
		told = append(append(told, line), below...)
	}
	return told
}

var signedForm = regexp.MustCompile(`\$(signs|resigns)\(([a-z]+)\)`)

// signed expands $signs(bob) and $resigns(bob) to bob's signature of the current roster and his
// signed resignation from it.
func (e *telling) signed(text string) string {
	return signedForm.ReplaceAllStringFunc(text, func(m string) string {
		p := signedForm.FindStringSubmatch(m)
		key := ed25519.NewKeyFromSeed(digestOf("key of " + p[2]))
		if p[1] == "resigns" {
			return quoted(e.before.PresentRoster().Resign(key))
		}
		return quoted(e.before.PresentRoster().Sign(p[2], key).Signature)
	})
}

var restoredForm = regexp.MustCompile(`\$restored\(([0-9]+); ([a-z]+)\)`)

// restored expands $restored(2; dora) to the root's signed statement that, in restore number 2,
// dora continues from the current log.
func (e *telling) restored(text string) string {
	return restoredForm.ReplaceAllStringFunc(text, func(m string) string {
		p := restoredForm.FindStringSubmatch(m)
		number, err := strconv.ParseUint(p[1], 10, 64)
		if err != nil {
			panic(err)
		}
		r := &audit.Restored{
			Cluster: "shop", Number: number, Records: e.before.Log.Size(), Root: e.before.Log.Root(),
			Issuer: certified("issuer", p[2]), TimeMS: noon.UnixMilli(),
			Coordinator: audit.Coordinator{Name: p[2], Address: p[2] + ":1",
				Chain: [][]byte{certified("chain", p[2])}},
		}
		r.Signature = theRoot().SignRestoration(r.Message())
		return quoted(audit.Encode(r))
	})
}

func TestTranscriptsTellWhatApplyDoes(t *testing.T) {
	for _, tr := range transcripts(t) {
		t.Run(tr.name, func(t *testing.T) {
			s := state.New()
			told := tr.play(t, func(_ string, e entry) []string {
				next, refused := state.Apply(s, e.index, e.term, e.data)
				lines := outcome(t, s, next, refused)
				s = next
				return lines
			})
			if tier.Rewrite() {
				if err := os.WriteFile("testdata/"+tr.name+".txt", []byte(strings.Join(told, "\n")+"\n"),
					0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			for i := range max(len(told), len(tr.lines)) {
				if got, want := at(told, i), at(tr.lines, i); got != want {
					t.Fatalf("testdata/%s.txt:%d:\n got %q\nwant %q\nIf the change is meant: CHOIR_TEST_REWRITE=1 go test -run Transcripts, and read the diff.", tr.name, i+1, got, want)
				}
			}
		})
	}
}

func at(lines []string, i int) string {
	if i < len(lines) {
		return lines[i]
	}
	return "(end)"
}

// digestOf returns the digest that @name expands to.
func digestOf(name string) []byte {
	d := sha256.Sum256([]byte(name))
	return d[:]
}

var (
	digestForm = regexp.MustCompile(`@[a-z0-9.-]+`)
	bitsForm   = regexp.MustCompile(`\$bits\(([01]*)\)`)
	keyForm    = regexp.MustCompile(`\$(root|key|chain|issuer|print|nextroot|rootprint|cross|nextchain|nextissuer|laterchain|laterissuer|admit|replace)\(([a-z]*)\)`)
	evalForm   = regexp.MustCompile(`\$eval\(([^;)]*);([^;)]*);([^)]*)\)`)
	named      = map[string]string{} // maps a hex digest to its @name, for output
)

// expand expands these macros:
//
//   - @name is the digest of the name.
//   - $bits(1101) is a bitmap, first bit first.
//   - $eval(3; 700×30 500×2; 300×40) is an evaluation over 3 nodes, with 30 positive examples in
//     bin 700, and so on.
//   - $root() is the first root certificate, and $rootprint() is its fingerprint.
//   - $key(dora) is dora's public key.
//   - $chain(dora) and $issuer(dora) are dora's coordinator and issuer certificates from the first
//     root. $print(dora) is the fingerprint of the coordinator certificate.
//   - $nextroot() is the next root, and $cross() is the first root's certificate for it.
//   - $nextchain(dora) and $nextissuer(dora) are certificates from the next root. $laterchain(dora)
//     and $laterissuer(dora) are the same but expire later.
//   - $admit(olga) is the first root's statement that the key @olga belongs to the officer olga.
//     $replace(olga) is the next root's statement that this key replaces @oskar.
func expand(text string) string {
	text = keyForm.ReplaceAllStringFunc(text, func(m string) string {
		p := keyForm.FindStringSubmatch(m)
		return quoted(certified(p[1], p[2]))
	})
	text = evalForm.ReplaceAllStringFunc(text, func(m string) string {
		p := evalForm.FindStringSubmatch(m)
		positives, n, good := histogram(p[2], func(bin int) bool { return bin >= eval.Bins/2 })
		negatives, k, fine := histogram(p[3], func(bin int) bool { return bin < eval.Bins/2 })
		return fmt.Sprintf("nodes: %s examples: %d correct: %d loss: %d positives: %s negatives: %s",
			p[1], n+k, good+fine, (n+k)<<19, positives, negatives)
	})
	text = bitsForm.ReplaceAllStringFunc(text, func(m string) string {
		bits := bitsForm.FindStringSubmatch(m)[1]
		b := make([]byte, (len(bits)+7)/8)
		for i, c := range bits {
			b[i/8] |= byte(c-'0') << (i % 8)
		}
		return quoted(b)
	})
	return digestForm.ReplaceAllStringFunc(expandSuccessions(text), func(m string) string {
		named[hex.EncodeToString(digestOf(m[1:]))] = m
		return quoted(digestOf(m[1:]))
	})
}

// theRoot is the root of transcripts with certificates, all of which are valid from noon.
var (
	noon    = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	theRoot = sync.OnceValue(func() *seal.Root {
		root, err := seal.NewRoot("shop", noon, rand.NewChaCha8([32]byte{12}))
		if err != nil {
			panic(err)
		}
		return root
	})
)

// nextRoot is the root that succeeds theRoot.
var nextRoot = sync.OnceValue(func() *seal.Root {
	root, err := seal.NewRoot("shop", noon, rand.NewChaCha8([32]byte{13}))
	if err != nil {
		panic(err)
	}
	return root
})

// later returns the lifetime of a certificate from the next root. The "later" macros get a longer
// one.
func later(what string) time.Duration {
	if strings.HasPrefix(what, "later") {
		return 2 * time.Hour
	}
	return time.Hour
}

func keyOf(name string) ed25519.PublicKey {
	key := ed25519.NewKeyFromSeed(digestOf("key of " + name)).Public().(ed25519.PublicKey)
	named[hex.EncodeToString(key)] = "$key(" + name + ")"
	return key
}

// certified returns the certificate or key that the macro what(name) expands to.
func certified(what, name string) []byte {
	var chain [][]byte
	var der []byte
	var err error
	switch what {
	case "root":
		return theRoot().Certificate().Raw
	case "key":
		return keyOf(name)
	case "chain":
		if chain, err = theRoot().Certify(seal.RoleCoordinator, name, keyOf(name), noon,
			time.Hour); err == nil {
			der = chain[0]
		}
	case "print":
		sum := sha256.Sum256(certified("chain", name))
		named[hex.EncodeToString(sum[:])] = "$print(" + name + ")"
		return sum[:]
	case "nextroot":
		return nextRoot().Certificate().Raw
	case "rootprint":
		return digestOf(string(theRoot().Certificate().Raw))
	case "cross":
		der, err = theRoot().CertifySuccessor(nextRoot().Certificate(), noon)
	case "nextchain", "laterchain":
		if chain, err = nextRoot().Certify(seal.RoleCoordinator, name, keyOf(name), noon,
			later(what)); err == nil {
			der = chain[0]
		}
	case "nextissuer", "laterissuer":
		der, err = nextRoot().CertifyIssuer(name, keyOf(name+"issuer"), noon, later(what))
	case "admit":
		return theRoot().AdmitOfficer([32]byte(digestOf(name)), [32]byte{}, name)
	case "replace": // the next root replaces oskar
		return nextRoot().AdmitOfficer([32]byte(digestOf(name)), [32]byte(digestOf("oskar")), name)
	case "issuer":
		der, err = theRoot().CertifyIssuer(name, keyOf(name+"issuer"), noon, time.Hour)
	}
	if err != nil {
		panic(fmt.Sprintf("%s of %s: %v", what, name, err))
	}
	return der
}

// histogram parses a text such as "700×30 500×2". It returns the histogram as a protobuf list, its
// total, and the total of the bins for which right is true.
func histogram(text string, right func(bin int) bool) (list string, sum, correct int64) {
	h := make([]int64, eval.Bins)
	for _, f := range strings.Fields(text) {
		var bin int
		var n int64
		if _, err := fmt.Sscanf(f, "%d×%d", &bin, &n); err != nil {
			panic(fmt.Sprintf("histogram %q: %v", text, err))
		}
		h[bin] += n
		sum += n
		if right(bin) {
			correct += n
		}
	}
	return strings.ReplaceAll(fmt.Sprint(h), " ", ","), sum, correct
}

func quoted(b []byte) string {
	var w strings.Builder
	w.WriteByte('"')
	for _, c := range b {
		fmt.Fprintf(&w, `\x%02x`, c)
	}
	w.WriteByte('"')
	return w.String()
}

// command parses a command's text and encodes it. Fields that a job specification omits default to
// those of usual. A specification that sets hidden uses the old format. One with a custom algorithm
// gets defaults only for the numeric settings that all jobs have.
func command(text string) ([]byte, error) {
	c := &choirv1.Command{}
	if err := prototext.Unmarshal([]byte(expand(text)), c); err != nil {
		return nil, fmt.Errorf("command %q: %w", text, err)
	}
	if s := c.GetSubmitJob(); s != nil && s.Spec != nil {
		spec := usual()
		switch {
		case jobspec.IsQuery(s.Spec):
			spec = &choirv1.JobSpec{Model: s.Spec.Name, Schema: spec.Schema, WeightCap: spec.WeightCap,
				DurationMs: spec.DurationMs, MaxAttempts: spec.MaxAttempts, MinimumCohort: 2,
				Algorithm: []byte("{}"), Publish: jobspec.PublishNone, Protocol: 4}
		case string(s.Spec.Algorithm) == "private":
			s.Spec.Algorithm = []byte(privateAlgorithm)
		case string(s.Spec.Algorithm) == "windowed":
			s.Spec.Algorithm = []byte(`{"privacy":{"protect":"example","window":2}}`)
		case maskedAlgorithms[string(s.Spec.Algorithm)] != "":
			s.Spec.Algorithm = []byte(maskedAlgorithms[string(s.Spec.Algorithm)])
		case len(s.Spec.Hidden) > 0:
			spec = usualOldForm()
		case s.Spec.Algorithm != nil:
			spec = &choirv1.JobSpec{Rounds: spec.Rounds, WeightCap: spec.WeightCap,
				DurationMs: spec.DurationMs, MaxAttempts: spec.MaxAttempts}
		}
		if len(s.Spec.StartModel) > 0 { // such a job may have zero rounds
			spec.Rounds = 0
		}
		proto.Merge(spec, s.Spec)
		s.Spec = spec
	}
	return state.Encode(c)
}

const schema = `{"name":"shop","columns":[{"name":"age","kind":"numeric","max":100},{"name":"buys","kind":"boolean"}],"label":"buys","unit":"visit"}`

// usual returns a default job for the schema, without names or a minimum cohort.
func usual() *choirv1.JobSpec {
	algorithm, err := jobspec.Encode(&fedavg.Settings{
		Architecture: model.Architecture{Name: "mlp", Hidden: []int{8}},
		Compression:  fedavg.Compression{Range: 1},
	})
	if err != nil {
		panic(err) // cannot happen with plain numbers and names
	}
	return &choirv1.JobSpec{
		Schema: []byte(schema), Rounds: 1, WeightCap: 1000, DurationMs: 1000, MaxAttempts: 2,
		Algorithm:   algorithm,
		GateInt8Ppm: 2000, GateStudentPpm: 10000, StudentTemperature: 2,
	}
}

// usualOldForm is like usual, in the format from before jobs had an algorithm field.
func usualOldForm() *choirv1.JobSpec {
	s := usual()
	s.Algorithm, s.LocalEpochs, s.Batch, s.LearningRate, s.Range = nil, 1, 32, .1, 1
	return s
}

// outcome describes the effects of a command, one per line.
func outcome(t testing.TB, before, after *state.State, refused error) []string {
	t.Helper()
	first := fmt.Sprintf("%d: ok", after.Index)
	if refused != nil {
		first = fmt.Sprintf("%d: refused: %s", after.Index, naming(refused.Error()))
	}
	lines := append([]string{first}, changes("", reflect.ValueOf(*before), reflect.ValueOf(*after))...)
	for i := before.Log.Size(); i < after.Log.Size(); i++ {
		r, err := audit.Decode(after.Log.Record(i))
		if err != nil {
			t.Fatalf("record %d: %v", i, err)
		}
		lines = append(lines, fmt.Sprintf("  record %d: %v %s", i, r.Kind(), show(reflect.ValueOf(r))))
	}
	return lines
}

// changes lists what differs between two values of one type, by path.
func changes(path string, a, b reflect.Value) (lines []string) {
	if reflect.DeepEqual(a.Interface(), b.Interface()) {
		return nil
	}
	a, b = asMap(a), asMap(b)
	switch a.Kind() {
	case reflect.Pointer:
		return change(path, a.Elem(), b.Elem())
	case reflect.Struct:
		if a.Type() == reflect.TypeFor[dp.Counts]() {
			break
		}
		for i := range a.NumField() {
			name := a.Type().Field(i).Name
			if path == "" && (name == "Index" || name == "Log") || !a.Type().Field(i).IsExported() {
				continue // reported separately, or derived from other fields
			}
			lines = append(lines, changes(strings.TrimPrefix(path+"."+name, "."), a.Field(i), b.Field(i))...)
		}
		return lines
	case reflect.Map:
		for _, key := range slices.Compact(slices.Sorted(slices.Values(append(names(a), names(b)...)))) {
			k := reflect.ValueOf(key)
			lines = append(lines, change(path+"."+naming(key), a.MapIndex(k), b.MapIndex(k))...)
		}
		return lines
	case reflect.Slice:
		if kind := a.Type().Elem().Kind(); kind == reflect.Uint8 || kind == reflect.Int64 {
			// Treat byte slices and histograms as single values.
			break
		}
		for i := range max(a.Len(), b.Len()) {
			var x, y reflect.Value
			if i < a.Len() {
				x = a.Index(i)
			}
			if i < b.Len() {
				y = b.Index(i)
			}
			lines = append(lines, change(fmt.Sprintf("%s[%d]", path, i), x, y)...)
		}
		return lines
	}
	return []string{fmt.Sprintf("  %s: %s → %s", path, show(a), show(b))}
}

// asMap converts a sorted map to a Go map, and returns any other value unchanged.
func asMap(v reflect.Value) reflect.Value {
	switch m := v.Interface().(type) {
	case sortedmap.Map[state.Node]:
		return reflect.ValueOf(maps.Collect(m.All()))
	case sortedmap.Map[state.Token]:
		return reflect.ValueOf(maps.Collect(m.All()))
	}
	return v
}

func names(m reflect.Value) (keys []string) {
	for _, k := range m.MapKeys() {
		keys = append(keys, k.String())
	}
	return keys
}

// change is like changes, for an element that may be missing on either side.
func change(path string, a, b reflect.Value) []string {
	switch {
	case !a.IsValid():
		return []string{fmt.Sprintf("  %s: new %s", path, show(b))}
	case !b.IsValid():
		return []string{fmt.Sprintf("  %s: gone", path)}
	}
	return changes(path, a, b)
}

// show formats a value without its zero fields. Digests appear under their names in the transcript,
// and histograms as their totals.
func show(v reflect.Value) string {
	switch v.Kind() {
	case reflect.Pointer:
		return show(v.Elem())
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[dp.Counts]() {
			text, _ := v.Interface().(dp.Counts).MarshalJSON()
			return string(text)
		}
		var fields []string
		for i := range v.NumField() {
			if f := v.Field(i); v.Type().Field(i).IsExported() && !f.IsZero() &&
				!((f.Kind() == reflect.Map || f.Kind() == reflect.Slice) && f.Len() == 0) {
				fields = append(fields, v.Type().Field(i).Name+":"+show(f))
			}
		}
		return "{" + strings.Join(fields, " ") + "}"
	case reflect.Map:
		var parts []string
		for _, k := range slices.Sorted(slices.Values(names(v))) {
			parts = append(parts, k+":"+show(v.MapIndex(reflect.ValueOf(k))))
		}
		return "{" + strings.Join(parts, " ") + "}"
	case reflect.Slice, reflect.Array:
		return showList(v)
	case reflect.String:
		return strconv.Quote(naming(v.String()))
	}
	return fmt.Sprint(v.Interface())
}

func showList(v reflect.Value) string {
	switch v.Type().Elem().Kind() {
	case reflect.Uint8:
		b := make([]byte, v.Len())
		reflect.Copy(reflect.ValueOf(b), v)
		return showBytes(b)
	case reflect.Int64:
		if v.Len() < 10 { // short lists hold metrics
			return fmt.Sprint(v.Interface())
		}
		if v.Len() == dp.Orders {
			return fmt.Sprintf("$price(%d)", v.Index(0).Int())
		}
		var sum int64
		for i := range v.Len() {
			sum += v.Index(i).Int()
		}
		return fmt.Sprintf("(%d bins, %d examples)", v.Len(), sum)
	}
	var parts []string
	for i := range v.Len() {
		parts = append(parts, show(v.Index(i)))
	}
	return "[" + strings.Join(parts, " ") + "]"
}

func showBytes(b []byte) string {
	switch {
	case len(b) == 0 || len(b) == 32 && bytes.Equal(b, make([]byte, 32)):
		return "none"
	case len(b) == 32:
		return naming(hex.EncodeToString(b))
	case len(b) > 32:
		return fmt.Sprintf("(%d bytes)", len(b))
	}
	return fmt.Sprintf("%q", b)
}

var hexForm = regexp.MustCompile(`[0-9a-f]{64}`)

// naming replaces digests by their names or, if they have none, by their first digits.
func naming(text string) string {
	return hexForm.ReplaceAllStringFunc(text, func(d string) string {
		if name, ok := named[d]; ok {
			return name
		}
		return d[:8] + "…"
	})
}
