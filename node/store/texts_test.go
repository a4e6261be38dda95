package store

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/textencoder/vectorcache"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/table"
)

// Settings of the column n, for textSchema.
const (
	onlyHashes  = `"length":16,"buckets":5000,"words":2`
	withEncoder = `"encoder":"tiny"`
)

// textSchema returns the columns of forgetful.schema, with n as a text column.
func textSchema(t testing.TB, text, who string) *schemas.Schema {
	return nodetest.ParseSchema(t, `{"name":"a","unit":"row","label":"y",
		"columns":[{"name":"who","kind":"id",`+who+`},{"name":"at","kind":"time"},
		{"name":"n","kind":"text",`+text+`},{"name":"y","kind":"boolean"}]}`)
}

func (f *forgetful) textTable(text, who string) *Store {
	f.t.Helper()
	s, err := f.SetSchema("a", textSchema(f.t, text, who))
	f.ok(err)
	return s
}

// textsIn returns the texts of the training rows, with # for hashes.
func textsIn(t *testing.T, s *Store) string {
	t.Helper()
	rows, err := s.Rows(Train)
	must(t, err)
	from, to := s.Schema().Place("n")
	var all []string
	for _, row := range rows {
		if textvalue.FormOf(row[from:to]) == textvalue.Hashes {
			all = append(all, "#")
		} else {
			all = append(all, textvalue.TextOf(row[from:to]))
		}
	}
	return strings.Join(all, " ")
}

func wantTexts(t *testing.T, s *Store, want string, hashed int) {
	t.Helper()
	if n, _ := s.HashedRows(); textsIn(t, s) != want || n != hashed {
		t.Errorf("texts %q and %d hashed rows, want %q and %d", textsIn(t, s), n, want, hashed)
	}
}

func TestTextsAreStoredCompactlyAndComeBack(t *testing.T) {
	f := newForgetful(t)
	long := strings.Repeat("卡", textvalue.MaxBytes/3)
	f.textTable(withEncoder, numberedOwner)
	f.add("a", "5@0=café 6@0= 7@0="+long+"片")
	_, err := f.named("a").Append(t.Context(), strings.NewReader(f.csv("8@0=sent")),
		Source{Name: "rows", Part: Train}, "")
	f.ok(err)
	f.restart()
	s, want := f.named("a"), "café  "+long+" sent"
	wantTexts(t, s, want, 0)
	if n := sealedSize(t, s, s.db().State().Blocks[0]); n > len(want)+150 {
		t.Errorf("a block with %d bytes of text has %d", len(want), n)
	}
	if o := f.owner("5").Tables[0]; o.Rows[0].Values["n"] != "café" || len(o.Hashed) > 0 {
		t.Errorf("shown: %+v", o)
	}
	if got := f.add("a", "5@0=café 6@0= 7@0="+long+"片"); !got.Already {
		t.Errorf("the same file: %s", got)
	}
	lock, unlock := nodetest.LockPair(t)
	restored := openTestStore(t, t.TempDir())
	_, err = restored.Restore(t.Context(), bytes.NewReader(backup(t, s, lock)), unlock, 0, nil)
	must(t, err)
	wantTexts(t, restored, want, 0)
	for _, s := range []*Store{s, restored} {
		dir := filepath.Dir(s.db().Path())
		sealed, err := os.ReadFile(filepath.Join(dir, KeysFileName))
		must(t, err)
		plain, err := dataKey(t, dir).Sub("store").Sub("import keys").Open([]byte("keys"), sealed)
		if err != nil || plain[0] < 4 {
			t.Errorf("older programs would open the store (%v)", err)
		}
	}
}

func TestATableTakesNoDigest(t *testing.T) {
	s := newForgetful(t).textTable(withEncoder+`,"dim":4,"digest":"`+toyEncoding.Digest+`"`,
		noOwner)
	if c := s.Schema().Columns[2]; c.Digest != "" || c.Dim != 0 || c.Encoder != "tiny" {
		t.Errorf("the table has %+v", c)
	}
}

func TestAJobThatNeedsTextsDoesNotFitHashes(t *testing.T) {
	own, job := textSchema(t, onlyHashes, noOwner), textSchema(t, withEncoder, noOwner)
	for _, own.Grow = range []bool{false, true} {
		if why := Misfit(own, job); !strings.Contains(why, "set keep: true on it") {
			t.Errorf("grow %v: %q", own.Grow, why)
		}
	}
	if why := Misfit(job, own); why != "" {
		t.Errorf("a table with texts does not serve a job of hashes: %s", why)
	}
}

func TestImportingAgainGivesHashedRowsTheirTexts(t *testing.T) {
	const first, second = "1@0=Lost 2@0=stolen 3@0=", "4@0=late 5@0=fee"
	for name, who := range map[string]string{"keyless": noOwner, "keyed": noOwner + `,"key":true`} {
		t.Run(name, func(t *testing.T) {
			f := newForgetful(t)
			f.textTable(onlyHashes, who)
			f.add("a", first)
			f.add("a", second)
			dry, err := f.DryRun(t.Context(), "a", textSchema(t, withEncoder, who),
				strings.NewReader(f.csv(first)), nil, Source{Name: "rows.csv", Part: Train})
			if err != nil || dry.Replaced != 2 || dry.Added != 0 {
				t.Errorf("dry run: %s (%v)", dry, err)
			}
			f.textTable(withEncoder, who)
			f.add("a", "6@0=new")
			f.restart()
			s := f.named("a")
			wantTexts(t, s, "# #  # # new", 4)
			if got := f.add("a", first); got.Replaced != 2 || got.Added != 0 || got.Already ||
				len(got.Skipped.Warnings) > 0 {
				t.Errorf("the first file again: %s", got)
			}
			wantTexts(t, s, "Lost stolen  # # new", 2)
			if got := f.add("a", first); !got.Already {
				t.Errorf("and once more: %s", got)
			}
			f.add("a", second)
			wantTexts(t, s, "Lost stolen  late fee new", 0)
			_, err = f.SetSchema("a", textSchema(t, onlyHashes, who))
			nodetest.WantError(t, err, "column n")
		})
	}
}

func TestALongerExportGivesHashedRowsTheirTexts(t *testing.T) {
	f := newForgetful(t)
	var rows, texts []string
	for i := range 120 {
		rows, texts = append(rows, fmt.Sprintf("%d@0=w%d", i+1, i)), append(texts,
			fmt.Sprint("w", i))
	}
	f.textTable(onlyHashes, noOwner)
	f.add("a", strings.Join(rows[:100], " "))
	s := f.textTable(`"keep":true,`+onlyHashes, noOwner)
	if got := f.add("a", strings.Join(rows, " ")); got.Replaced != 100 || got.Added != 20 {
		t.Errorf("the export: %s", got)
	}
	wantTexts(t, s, strings.Join(texts, " "), 0)
}

var toyEncoding = vectorcache.Encoding{Column: "n", Encoder: "tiny",
	Digest: strings.Repeat("ab", 32), Dim: 40}

// toyVector returns a fake vector whose bytes contain its text.
func toyVector(text string) vectorcache.Block {
	rounded := make(textvalue.Rounded, textvalue.RoundedLen(toyEncoding.Dim))
	copy(rounded, text+"\n")
	return vectorcache.Block{vectorcache.KeyOf(text): {Rounded: rounded, Cut: text == "long"}}
}

// cache offers the vector of each text to each block.
func cache(t *testing.T, s *Store, texts string) {
	t.Helper()
	must(t, s.ChangeEncodings(t.Context(), func([]vectorcache.Encoding) []vectorcache.Encoding {
		return []vectorcache.Encoding{toyEncoding}
	}))
	sn := s.Snapshot()
	defer sn.Close()
	for i := range sn.Blocks() {
		for text := range strings.FieldsSeq(texts) {
			must(t, sn.SaveVectors(t.Context(), i, toyEncoding, toyVector(text)))
		}
	}
}

// wantVectors checks all cached vectors that the block directory refers to.
func wantVectors(t *testing.T, s *Store, texts string, want vectorcache.Progress) {
	t.Helper()
	var got []string
	for _, name := range s.db().State().ValueNames(table.VectorsPrefix) {
		b, err := s.db().Value(name)
		must(t, err)
		for _, v := range vectorcache.Decode(b, toyEncoding.Dim) {
			text, _, _ := strings.Cut(string(v.Rounded), "\n")
			got = append(got, text)
		}
	}
	slices.Sort(got)
	sn := s.Snapshot()
	defer sn.Close()
	if _, p := sn.Unencoded(toyEncoding); strings.Join(got, " ") != texts || p != want {
		t.Errorf("vectors of %q and %+v, want %q and %+v", got, p, texts, want)
	}
}

func TestVectorsGoWithTheirRows(t *testing.T) {
	f := newForgetful(t)
	f.textTable(withEncoder, numberedOwner+`,"key":true`)
	f.add("a", "1@-80=old 2@0=erased 3@0=long 4@0=replaced 6@0=stays")
	deleted := f.add("a", "5@0=deleted").Import.ID
	f.keeping(90)
	cache(t, f.named("a"), "old erased long replaced stays deleted absent")
	f.restart()
	s := f.named("a")
	wantVectors(t, s, "deleted erased long old replaced stays",
		vectorcache.Progress{Rows: 6, Cut: 1})
	if o := f.owner("2").Tables[0]; !slices.Equal(o.Encoded, []string{"n"}) {
		t.Errorf("shown: %+v", o)
	}

	late := s.Snapshot()
	defer late.Close()
	f.erase("2")
	must(t, late.SaveVectors(t.Context(), 0, toyEncoding, toyVector("erased")))
	wantVectors(t, s, "deleted long old replaced stays", vectorcache.Progress{Rows: 5, Cut: 1})
	f.run(11)
	wantVectors(t, s, "deleted long replaced stays", vectorcache.Progress{Rows: 4, Cut: 1})

	_, err := s.Append(t.Context(), strings.NewReader(f.csv("4@0=other")), Source{}, "")
	must(t, err)
	// The next deletion also removes the replaced row's vector.
	_, err = s.Delete(deleted)
	must(t, err)
	wantVectors(t, s, "long stays", vectorcache.Progress{Rows: 3, Left: 3})

	lock, unlock := nodetest.LockPair(t)
	restored := openTestStore(t, t.TempDir())
	_, err = restored.Restore(t.Context(), bytes.NewReader(backup(t, s, lock)), unlock, 0, nil)
	must(t, err)
	wantVectors(t, restored, "", vectorcache.Progress{Rows: 3, Left: 3})
	for name, file := range filesBelow(t, filepath.Dir(s.db().Path())) {
		if bytes.Contains(file, []byte("stays")) {
			t.Errorf("%s has a text or its vector in the clear", name)
		}
	}
	must(t, s.ChangeEncodings(t.Context(),
		func([]vectorcache.Encoding) []vectorcache.Encoding { return nil }))
	wantVectors(t, s, "", vectorcache.Progress{Rows: 3, Left: 3})
}

func TestDamagedVectorsStopNothing(t *testing.T) {
	for name, after := range map[string]func(*forgetful, *Store){
		"scrub":   func(f *forgetful, s *Store) { f.ok(s.Scrub(t.Context())) },
		"erasure": func(f *forgetful, _ *Store) { f.erase("3") },
	} {
		f := newForgetful(t)
		s := f.textTable(withEncoder, numberedOwner)
		f.add("a", "1@0=a 2@0=b 3@0=c")
		cache(t, s, "a b c")
		vectors := s.db().State().ValueNames(table.VectorsPrefix)[0]
		must(t, s.db().CorruptValue(vectors, func(b []byte) { clear(b) }))
		after(f, s)
		rows, _ := s.Count(Train)
		wantVectors(t, s, "", vectorcache.Progress{Rows: rows, Left: rows})
		if s.Damage() != "" {
			t.Errorf("after the %s: %s", name, s.Damage())
		}
	}
}

// Two rows of a new file happen to equal stored rows with hashed texts. If the earlier import is
// small, this looks like an overlap.
func TestNewRowsThatEqualHashedOnesAreAdded(t *testing.T) {
	rows := func(from, to int, word string) (all string) {
		for i := from; i < to; i++ {
			all += fmt.Sprintf(" %d@0=%s%d", i+1, word, i)
		}
		return all
	}
	f := newForgetful(t)
	f.textTable(onlyHashes, noOwner)
	f.add("a", rows(0, 20, "w"))
	s := f.textTable(withEncoder, noOwner)
	file := f.csv(rows(0, 2, "W") + rows(100, 698, "w"))
	_, err := s.Import(t.Context(), strings.NewReader(file), Source{Exports: ExportsRows})
	if hashed, _ := s.HashedRows(); err != nil || hashed != 20 || s.table.State().Len() != 620 {
		t.Errorf("%d hashed rows of %d: %v", hashed, s.table.State().Len(), err)
	}
}

func TestTextLabelsAreShownReplacedBackedUpErasedAndExpired(t *testing.T) {
	f := newForgetful(t)
	const kept = `"kind":"text","keep":true,"length":8,"buckets":100,"words":1`
	schema := nodetest.ParseSchema(t, `{"name":"a","unit":"row","label":"y","columns":[
		{"name":"id","kind":"key","key":true},{"name":"who","kind":"id","owner":true,"min":1,"max":99},
		{"name":"x",`+kept+`},{"name":"y","required":true,`+kept+`}]}`)
	s, err := f.SetSchema("a", schema)
	f.ok(err)
	// The second file corrects a reply with another of the same length.
	for _, rows := range []string{"1,5,Tea?,Green\n2,6,Cake?,No\n",
		"1,5,Tea?,Black\n2,6,Cake?,No\n"} {
		_, err := s.Import(t.Context(), strings.NewReader("id,who,x,y\n"+rows),
			Source{Name: "rows.csv", Part: Train})
		f.ok(err)
	}
	if rows := f.owner("5").Tables[0].Rows; len(rows) != 1 || rows[0].Values["y"] != "Black" {
		t.Errorf("shown: %+v", rows)
	}
	copied := openTestStore(t, t.TempDir())
	f.ok(backupOf(t, s)(copied))
	if rows, err := copied.Rows(Train); err != nil || len(rows) != 2 {
		t.Errorf("%d rows are restored: %v", len(rows), err)
	}
	f.erase("5")
	f.keeping(10)
	if gone, stays := f.owner("5").Tables[0].Count, f.owner("6").Tables[0].Count; gone != 0 || stays != 1 {
		t.Errorf("after an erasure: %d and %d rows", gone, stays)
	}
	f.run(11)
	f.sweep(Sweep{Confirm: true}) // the whole table expires
	if n := f.owner("6").Tables[0].Count; n != 0 {
		t.Errorf("%d rows outlive the retention period", n)
	}
}
