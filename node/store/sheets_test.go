package store

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/engine"
)

// sheet holds visits with the given ids. They are dated 05/04/2026, or 04/04/2026 for ids of 50 and
// above.
type sheet struct {
	name string
	ids  []int
}

// workbook returns a workbook in which only the first sheet is visible.
func workbook(t *testing.T, sheets ...sheet) []byte {
	row := func(cells ...string) string {
		const open, end = `<c t="inlineStr"><is><t>`, `</t></is></c>`
		return "<row>" + open + strings.Join(cells, end+open) + end + "</row>"
	}
	var book bytes.Buffer
	z := zip.NewWriter(&book)
	add := func(name, text string) {
		w, err := z.CreateHeader(&zip.FileHeader{Name: name})
		must(t, err)
		fmt.Fprint(w, text)
	}
	var list, links, state string
	for i, s := range sheets {
		list += fmt.Sprintf(`<sheet name=%q r:id="%d" state=%q/>`, s.name, i, state)
		links += fmt.Sprintf(`<R Id="%d" Type="/worksheet" Target="%[1]d.xml"/>`, i)
		state = "hidden"
		rows := ""
		for _, id := range s.ids {
			rows += row(fmt.Sprint(id), []string{"05/04/2026", "04/04/2026"}[id/50], "1")
		}
		if rows != "" {
			rows = row("id", "at", "y") + rows
		}
		add(fmt.Sprintf("xl/%d.xml", i), "<worksheet><sheetData>"+rows+"</sheetData></worksheet>")
	}
	add("xl/workbook.xml", "<workbook><sheets>"+list+"</sheets></workbook>")
	add("xl/_rels/workbook.xml.rels", "<r>"+links+"</r>")
	must(t, z.Close())
	return book.Bytes()
}

var fourSheets = []sheet{
	{"a", []int{1, 2, 3}}, {"b", []int{4, 5}}, {"all", []int{1, 2, 3, 4, 5}}, {"c", []int{6}},
}

// sheetTable is a table into which one workbook is imported.
type sheetTable struct {
	*Store
	t       *testing.T
	book    []byte
	running bool // a running node gets a stream, a stopped one the file
	src     Source
}

func newSheetTable(t *testing.T, sheets []sheet, keys ...string) *sheetTable {
	return &sheetTable{Store: visitTable(t, keys...), t: t, book: workbook(t, sheets...),
		src: Source{Name: "w.xlsx", Part: Train, CSV: dayFirst}}
}

func (s *sheetTable) try(name string) (Imported, error) {
	src := s.src
	src.CSV.Sheet = name
	var file io.Reader = bytes.NewReader(s.book)
	if s.running {
		file = io.MultiReader(file)
	}
	return s.Import(s.t.Context(), file, src)
}

// want imports a sheet, and checks the number of stored rows and the import's message.
func (s *sheetTable) want(name string, rows int, says string) Imported {
	s.t.Helper()
	done, err := s.try(name)
	must(s.t, err)
	said := fmt.Sprint(done, done.Skipped.Warnings, done.Overlap)
	if got := s.stored(); got != rows || !strings.Contains(said, says) {
		s.t.Fatalf("after sheet %q the table has %d rows, want %d and %q: %s", name, got, rows,
			says, said)
	}
	return done
}

func (s *sheetTable) stored() int {
	rows, err := s.RowsAs(s.Schema(), Train)
	must(s.t, err)
	return len(rows)
}

// forgetSheets makes the imports look like those of an earlier version, which recorded neither the
// sheet nor the format options.
func (s *sheetTable) forgetSheets() {
	tx, err := s.table.Edit(s.t.Context())
	must(s.t, err)
	defer tx.Abort()
	for _, r := range s.List() {
		tx.EditImport(r.ID).ReadSettings = engine.ReadSettings{}
	}
	must(s.t, tx.Commit())
}

var deleteCure = regexp.MustCompile(`choir data delete (\w+)`)

func (s *sheetTable) deleteAsTold(err error) {
	s.t.Helper()
	id := deleteCure.FindStringSubmatch(fmt.Sprint(err))
	if id == nil {
		s.t.Fatalf("no import to delete is named: %v", err)
	}
	_, err = s.Delete(id[1])
	must(s.t, err)
}

// After each import the table has the rows of all sheets so far, each once. Only an import made by
// an earlier version may cause a rejection, and the test then applies the suggested fix.
func TestEachSheetOfAWorkbookIsImportedOnce(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	ids := map[string][]int{"": fourSheets[0].ids}
	for _, s := range fourSheets {
		ids[s.name] = s.ids
	}
	choices := slices.Sorted(maps.Keys(ids))
	run := func(s *sheetTable, earlier bool, order ...string) {
		want := map[int]bool{}
		for i, name := range order {
			before := len(want)
			for _, id := range ids[name] {
				want[id] = true
			}
			done, err := s.try(name)
			unknown := ids[order[0]]
			lacks := !slices.Contains(ids[name], unknown[0]) && !s.Schema().Keyed()
			if earlier && len(want) > before && i > 0 && lacks {
				if !errors.Is(err, ErrOverlap) || s.stored() != before {
					s.t.Fatalf("%q, import %d: %v, %v", order, i, done, err)
				}
				s.deleteAsTold(err)
				_, err = s.try(order[0])
				must(s.t, err)
				earlier = false
				done, err = s.try(name)
			}
			if err != nil || s.stored() != len(want) || done.Added != len(want)-before {
				s.t.Fatalf("%q, import %d: %v, %v; %d rows, want %d", order, i, done, err,
					s.stored(), len(want))
			}
			if earlier && i == 0 {
				s.forgetSheets()
			}
		}
		for _, name := range order {
			done, err := s.try(name)
			if err != nil || s.stored() != len(want) || !done.Already && !s.Schema().Keyed() {
				s.t.Fatalf("%q, and %q again: %v, %v; %d rows", order, name, done, err, s.stored())
			}
		}
		for _, r := range s.List() {
			_, err := s.Delete(r.ID)
			must(s.t, err)
		}
	}
	for _, c := range []struct{ keyed, running, earlier bool }{
		{false, false, false}, {false, false, true}, {false, true, false}, {false, true, true},
		{true, false, false}, {true, false, true}, {true, true, false}, {true, true, true},
	} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			t.Parallel()
			var keys []string
			if c.keyed {
				keys = []string{"id"}
			}
			s := newSheetTable(t, fourSheets, keys...)
			s.running = c.running
			for _, first := range choices {
				for _, second := range choices {
					for _, third := range choices {
						run(s, c.earlier, first, second, third)
					}
				}
			}
		})
	}
}

func TestAKnownWorkbookIsOpenedToFindItsSheet(t *testing.T) {
	t.Parallel()
	s := newSheetTable(t, fourSheets)
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, err := z.Write(s.book)
	must(t, errors.Join(err, z.Close()))
	s.book = packed.Bytes()
	s.want("c", 1, "1 row added")
	s.want("", 4, "3 rows added")
	s.want("A", 4, "already")
	_, err = s.try("d")
	nodetest.WantError(t, err, `no sheet "d"`)

	must(t, s.SetDialect(t.Context(), dialects.Dialect{}))
	s.src.CSV = readers.CSV{} // now the sheet's dates cannot be parsed
	s.want("a", 4, "already")
	if _, err := s.try("b"); !errors.Is(err, schemas.ErrDates) {
		t.Errorf("a new sheet that cannot be read: %v", err)
	}
}

func TestRowsThatASheetLeftOutCanBeHad(t *testing.T) {
	t.Parallel()
	s := newSheetTable(t, fourSheets)
	first := s.want("a", 3, "")
	s.want("all", 5, `skipped 3 rows of sheet "all"`)
	_, err := s.Delete(first.Import.ID)
	must(t, err)
	s.want("all", 5, "3 rows added")
	s.want("all", 5, "already")

	s = newSheetTable(t, fourSheets)
	s.want("a", 3, "")
	s.want("b", 5, "")
	s.want("all", 5, "add --allow-overlap")
	s.src.Overlap = OverlapAllow
	s.want("all", 10, "5 of its 5 rows match stored rows")
	s.want("all", 10, "already")

	s = newSheetTable(t, fourSheets)
	s.want("a", 3, "")
	s.want("all", 5, "add --allow-overlap")
	s.src.Overlap = OverlapAllow
	s.want("all", 8, "3 rows added")
	s.want("all", 8, "already")
}

func TestSheetsThatAreEqualByChanceKeepTheirRows(t *testing.T) {
	t.Parallel()
	s := newSheetTable(t, []sheet{{"a", []int{1, 2, 1, 1, 2}}, {"b", []int{2, 2, 1}}})
	s.want("a", 5, "")
	s.want("b", 8, "3 rows of this sheet matched rows of other sheets, possibly by coincidence")
	s.want("b", 8, "already")
	s.want("a", 8, "already")
}

func TestAnImportOfAnUnknownSheet(t *testing.T) {
	t.Parallel()
	for _, keys := range [][]string{nil, {"id"}} {
		s := newSheetTable(t, fourSheets, keys...)
		s.want("a", 3, "")
		s.forgetSheets()
		s.src.Overlap = OverlapAllow
		s.want("a", 3, "already")
		s.src.CSV = readers.CSV{}
		if done := s.want("b", 5, "2 rows added"); (done.Skipped.Warnings == nil) != (keys != nil) {
			t.Errorf("key %v: %q", keys, done.Skipped.Warnings)
		}
		s.src.Overlap = ""
		s.want("b", 5, "already")
	}

	s := newSheetTable(t, []sheet{fourSheets[0], {name: "empty"}})
	s.want("", 3, "")
	s.forgetSheets()
	if done := s.want("a", 3, "already"); len(done.Skipped.Warnings) > 0 {
		t.Errorf("the only sheet with values: %q", done.Skipped.Warnings)
	}
}

func TestASheetThatIsCorrectedDoesNotCountTwice(t *testing.T) {
	t.Parallel()
	for _, keys := range [][]string{nil, {"id", "at"}} {
		for _, earlier := range []bool{false, true} {
			s := newSheetTable(t, fourSheets, keys...)
			s.src.CSV = monthFirst
			s.want("", 3, "")
			if earlier {
				s.forgetSheets()
			}
			s.src.CSV = dayFirst
			_, err := s.try("a")
			s.deleteAsTold(err)
			s.want("a", 3, "3 rows added")

			s.src.CSV = monthFirst
			s.want("all", 8, "read the workbook with different flags")
		}
	}
}

// 4 April reads the same with day and month swapped, so both interpretations of a sheet have those
// rows in common.
func TestASheetThatMatchesInPartDoesNotCountTwice(t *testing.T) {
	t.Parallel()
	month := []int{1, 2, 3}
	for id := 50; id < 90; id++ {
		month = append(month, id)
	}
	start := func(earlier bool) *sheetTable {
		s := newSheetTable(t, []sheet{{"a", month}, {"all", append([]int{4}, month...)}})
		s.src.CSV = monthFirst
		s.want("", 43, "")
		if earlier {
			s.forgetSheets()
		}
		s.src.CSV = dayFirst
		return s
	}
	start(false).want("all", 47, "read the workbook with different flags")

	s := start(true)
	_, err := s.try("a")
	s.deleteAsTold(err)
	s.want("a", 43, "43 rows added")

	s = start(true) // repeat the command of the original import
	s.src.CSV = readers.CSV{}
	if done := s.want("", 43, "already"); done.Skipped.Warnings != nil {
		t.Errorf("no row differs: %q", done.Skipped.Warnings)
	}
	must(t, s.SetDialect(t.Context(), dialects.Dialect{Dates: dayFirst.Dates}))
	s.src.CSV.AsIs = true
	s.want("", 43, "has 3 rows that import")
	s.want("a", 43, "has 3 rows that import")
	if _, err := s.try("all"); !errors.Is(err, ErrOverlap) {
		t.Errorf("a longer sheet: %v", err)
	}
}

func TestASheetWarnsIfTheTableReadsInAnotherWayNow(t *testing.T) {
	t.Parallel()
	for _, now := range []dialects.Dialect{
		{Dates: monthFirst.Dates}, {Dates: dayFirst.Dates, Zone: "Asia/Tokyo"},
	} {
		s := newSheetTable(t, fourSheets)
		s.want("a", 3, "")
		s.src.CSV = readers.CSV{AsIs: true}
		if done := s.want("c", 4, ""); done.Skipped.Warnings != nil {
			t.Errorf("a sheet that is read alike: %q", done.Skipped.Warnings)
		}
		must(t, s.SetDialect(t.Context(), now))
		s.want("all", 9, "with different flags or in a different time zone")
	}
}

func TestANewSheetWithKeysFollowsAnImportOfAnUnknownSheet(t *testing.T) {
	t.Parallel()
	s := newSheetTable(t, fourSheets, "id", "at")
	s.want("a", 3, "")
	s.forgetSheets()
	s.src.CSV = readers.CSV{}
	s.want("b", 5, "may have read the workbook with different flags")
}

func TestADamagedSheetGetsItsRowsBackOnce(t *testing.T) {
	t.Parallel()
	damaged := func(earlier bool) *sheetTable {
		f, s := newForgetful(t), newSheetTable(t, fourSheets)
		must(t, f.Main().SetSchema(s.Schema()))
		s.Store = f.Main()
		s.want("a", 3, "")
		if earlier {
			s.forgetSheets()
		}
		flipBlock(t, s.Store, 0)
		f.repaired()
		s.Store = f.Main()
		return s
	}
	for _, earlier := range []bool{false, true} {
		s := damaged(earlier)
		s.want("a", 3, "import "+s.List()[0].ID+": 3 rows added")
	}
	s := damaged(false)
	s.want("all", 5, "5 rows added")
	s.want("a", 5, "already")
}

func TestSharedRowsGetTheirOwners(t *testing.T) {
	t.Parallel()
	s := newSheetTable(t, fourSheets)
	s.Store = openTestStore(t, t.TempDir())
	schema := &schemas.Schema{Name: "v", Unit: "row", Label: "y", Grow: true,
		Columns: []schemas.Column{
			{Name: "y", Kind: schemas.Boolean}, {Name: "at", Kind: schemas.Time},
			{Name: "hour", Part: schemas.PartHour, Of: "at"}}}
	schema.Complete()
	must(t, s.SetSchema(schema))
	s.want("a", 3, "")
	s.forgetSheets()
	owned := *schema
	owned.Columns = append(schema.Columns[:3:3], schemas.Column{Name: "id", Owner: true})
	owned.Complete()
	must(t, s.SetSchema(&owned))
	s.want("all", 5, "2 rows added, 3 matched to stored rows without a customer, group or entity")
	s.want("all", 5, "already")
}

// visitTable returns a table with a growing schema, a time column and the given key columns.
func visitTable(t *testing.T, keys ...string) *Store {
	t.Helper()
	schema := &schemas.Schema{Name: "visits", Unit: "row", Label: "y", Grow: true,
		Columns: []schemas.Column{
			{Name: "id", Kind: schemas.Numeric, Max: 99}, {Name: "at", Kind: schemas.Time},
			{Name: "hour", Part: schemas.PartHour, Of: "at"}, {Name: "y", Kind: schemas.Boolean}}}
	for _, key := range keys {
		if key == "id" {
			schema.Columns[0] = schemas.Column{Name: "id", Key: true}
		} else {
			schema.Columns[1].Key = true
		}
	}
	schema.Complete()
	s := openTestStore(t, t.TempDir())
	must(t, s.SetSchema(schema))
	return s
}

var (
	dayFirst   = readers.CSV{Dates: schemas.DatesDayFirst}
	monthFirst = readers.CSV{Dates: schemas.DatesMonthFirst}
)
