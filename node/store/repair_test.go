package store

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	randv2 "math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"choir.example/internal/data/imagefile"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
	"choir.example/privacy/seal"
)

// orders creates the table of orders.
func (f *forgetful) orders(more ...schemas.Column) *Store {
	s, err := f.SetSchema("", ordersSchema(more...))
	f.ok(err)
	return s
}

// repaired repairs all tables, after a dry run that must report the same results.
func (f *forgetful) repaired() []Repair {
	f.t.Helper()
	dry, err := f.Repair(f.t.Context(), "", true)
	f.ok(err)
	all, err := f.Repair(f.t.Context(), "", false)
	f.ok(err)
	if fmt.Sprint(dry) != fmt.Sprint(all) || f.Damage() != "" {
		f.t.Fatalf("a dry run says %+v, the repair %+v; left: %s", dry, all, f.Damage())
	}
	return all
}

func lostRows(all []Repair) (n int) {
	for _, r := range all {
		for _, l := range r.Lost {
			n += l.Rows
		}
	}
	return n
}

// wantAmong checks that the stored orders are unchanged, except that the given number of them are
// gone.
func wantAmong(t *testing.T, s *Store, before map[int]storedOrder, gone int) {
	t.Helper()
	now := ordersIn(t, s)
	for n, order := range now {
		if order != before[n] {
			t.Fatalf("order %d is %+v, was %+v", n, order, before[n])
		}
	}
	if len(now) != len(before)-gone {
		t.Fatalf("%d of %d orders are left, want %d fewer", len(now), len(before), gone)
	}
}

func TestRepairDropsOnlyDamagedBlocks(t *testing.T) {
	for name, more := range map[string][]schemas.Column{"plain": nil, "keyed": {orderKey}} {
		t.Run(name, func(t *testing.T) {
			f := newForgetful(t)
			s, file := f.orders(more...), ordersFrom(0, 2*engine.MaxBlockRows+9)
			id := importOrders(t, s, file, Source{}).Import.ID
			f.table("other", noOwner)
			f.add("other", "1@0=1")
			before := ordersIn(t, s)
			flipBlock(t, s, 1)
			f.now = f.now.Add(9 * oneDay)

			lock, unlock := nodetest.LockPair(t)
			var backup bytes.Buffer
			nodetest.WantError(t, f.Backup(t.Context(), "", &backup, lock), engine.RepairHint,
				"--skip-damaged")
			backup.Reset()
			var lacks []Loss
			f.ok(f.BackupSound(t.Context(), "", &backup, lock,
				func(l Loss) { lacks = append(lacks, l) }))
			all, want := f.repaired(), []Loss{
				{Table: "orders", Import: id, File: "orders.csv", Rows: engine.MaxBlockRows}}
			if !slices.Equal(lacks, want) || !slices.Equal(all[0].Lost, want) ||
				all[0].Rows != engine.MaxBlockRows+9 || !all[1].Sound() {
				t.Fatalf("the backup lacks %v; repaired: %+v", lacks, all)
			}
			elsewhere := newForgetful(t)
			_, err := elsewhere.Restore(t.Context(), "", &backup, unlock)
			f.ok(err)
			f.restart()
			for _, s := range []*Store{f.named("orders"), elsewhere.named("orders")} {
				wantAmong(t, s, before, engine.MaxBlockRows)
				wantImported(t, importOrders(t, s, file, Source{}), engine.MaxBlockRows, 0,
					engine.MaxBlockRows+9)
				wantAmong(t, s, before, 0)
				if !importOrders(t, s, file, Source{}).Already {
					t.Error("the file is imported a third time")
				}
			}
		})
	}
}

func TestRepairOfImagesAndTexts(t *testing.T) {
	pets, images, texts := imageSchema(224), "image,cat\n", "note,cat\n"
	notes := &schemas.Schema{Name: "notes", Unit: "note", Label: "cat", Columns: []schemas.Column{
		{Name: "note", Kind: schemas.Text, Length: 4096, Buckets: 99, Words: 1},
		{Name: "cat", Kind: schemas.Boolean}}}
	notes.Complete()
	for i := range 7 {
		size := imagefile.SizeOf(pets.Image)
		images += imagefile.Text(bytes.Repeat([]byte{byte(i)}, size.Values()), size) + ",yes\n"
		texts += strings.Repeat("purr ", i+1) + ",yes\n"
	}
	for schema, file := range map[*schemas.Schema]string{pets: images, notes: texts} {
		f := newForgetful(t)
		s, err := f.SetSchema("", schema)
		f.ok(err)
		importCSV(t, s, Train, file)
		before, err := s.Rows(Train)
		f.ok(err)
		flipBlock(t, s, len(s.db().State().Blocks)-1) // the last block has one row
		if all := f.repaired(); lostRows(all) != 1 {
			t.Errorf("%+v", all)
		}
		importCSV(t, s, Train, file)
		if after, err := s.Rows(Train); err != nil || !slices.EqualFunc(before, after,
			func(a, b schemas.Row) bool { return fmt.Sprint(a) == fmt.Sprint(b) }) {
			t.Errorf("%s: %d rows, or others than before: %v", schema.Name, len(after), err)
		}
	}
}

// Damage blocks an erasure. The repair finishes the erasure, and the customer's rows stay blocked.
func TestRepairFinishesAnErasure(t *testing.T) {
	f := newForgetful(t)
	f.table("a", hashedOwner)
	f.add("a", "5@-1=1 77@-1=2")
	f.add("a", "5@-1=3 77@-1=4")
	owner := f.owner("77")
	flipBlock(t, f.named("a"), 1)
	nodetest.WantError(t, f.Erase(t.Context(), owner), engine.RepairHint)
	if all := f.repaired(); lostRows(all) != 2 || f.Erasing() {
		t.Errorf("%+v, erasing: %v", all, f.Erasing())
	}
	f.add("a", "5@-1=3 77@-1=4")
	f.want("a", "1 3")
}

// spoil corrupts the sealed bytes of the values whose names end with suffix.
func spoil(t *testing.T, s *Store, suffix string, how func([]byte)) {
	t.Helper()
	for _, name := range s.db().State().ValueNames("") {
		if strings.HasSuffix(name, suffix) {
			must(t, s.db().CorruptValue(name, how))
		}
	}
}

// A repair never gives a key a second first-seen day. New keys get no first-seen day only if the
// index has lost keys whose rows were deleted.
func TestRepairKeepsTheDaysOfKeys(t *testing.T) {
	tier.Long.Require(t)
	flip, wipe := func(b []byte) { b[30] ^= 8 }, func(b []byte) { clear(b) }
	for name, c := range map[string]struct {
		how            func([]byte)
		deleted, doubt bool
	}{
		"flipped":             {flip, true, false},
		"wiped":               {wipe, false, false},
		"wiped, without rows": {wipe, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newForgetful(t)
			s, first := f.orders(orderKey), f.now.Unix()
			gone := importOrders(t, s, ordersFrom(0, 1000), Source{}).Import.ID
			importOrders(t, s, ordersFrom(1000, 2000), Source{})
			if c.deleted {
				_, err := s.Delete(gone)
				f.ok(err)
			}
			spoil(t, s, "/1", c.how) // the second of three pages
			_, err := s.Import(t.Context(), strings.NewReader(ordersFrom(0, 2000)), Source{})
			nodetest.WantError(t, err, engine.RepairHint)
			if r := f.repaired()[0]; len(r.Lost) > 0 || (len(r.Warnings) > 0) != c.doubt {
				t.Errorf("%+v", r)
			}
			f.now = f.now.Add(180 * oneDay)
			f.restart()
			importOrders(t, f.Main(), ordersFrom(0, 3000), Source{})
			unknown := 0
			for n, order := range ordersIn(t, f.Main()) {
				want := map[bool]int64{true: first, false: f.now.Unix()}[n < 2000]
				if order.first == table.UnknownFirstSeen && n/1000 != 1 {
					unknown++
				} else if order.first != want {
					t.Fatalf("order %d was first seen at %d, want %d", n, order.first, want)
				}
			}
			if (unknown > 0) != c.doubt || unknown > 800 {
				t.Errorf("%d of 2,000 keys have no day", unknown)
			}
		})
	}
}

// busyShop returns a directory as a kill leaves it, with keyed imports, feedback and a journal.
func busyShop(t *testing.T, imports int) (dir string, box *seal.Box, all map[int]storedOrder) {
	f := newForgetfulBy(t, randv2.NewChaCha8([32]byte{}))
	s := f.orders(orderKey, orderOwner)
	for i := range imports {
		importOrders(t, s, ordersFrom(100+10*i, 110+10*i), Source{})
	}
	for n := range 4 {
		must(t, sendOrder(t, s, n, 1))
		must(t, s.AddExample(fmt.Sprint(n), orderRow(t, s, 50+n, true), f.now))
	}
	box, err := seal.OpenKeys(filepath.Join(f.dir, "keys"), rand.Reader)
	must(t, err)
	return copyFiles(t, f.dir), box, ordersIn(t, s)
}

// damagedCopy opens a copy of a directory in which one file has been corrupted.
func damagedCopy(
	t *testing.T, dir string, box *seal.Box, file string, how func([]byte),
) *forgetful {
	t.Helper()
	f := &forgetful{t: t, dir: copyFiles(t, dir)}
	b, err := os.ReadFile(filepath.Join(f.dir, file))
	must(t, err)
	how(b)
	nodetest.WriteFile(t, filepath.Join(f.dir, file), b)
	f.Tables, err = OpenTables(f.dir, box)
	must(t, err)
	t.Cleanup(func() { _ = f.Close() })
	if why := f.Damage(); why != "" && !strings.Contains(why, engine.RepairHint) {
		t.Errorf("no cure in %q", why)
	}
	return f
}

// Layout of bbolt's pages.
const (
	pageHeader, pageElement, metaBytes = 16, 16, 64
	branchPage, leafPage               = 1, 2
)

func pageKind(page []byte) uint16 { return binary.NativeEndian.Uint16(page[8:]) }
func pageCount(page []byte) int   { return int(binary.NativeEndian.Uint16(page[10:])) }

// usedPages returns a store's file and the offsets of its pages in use. The offsets are in tree
// order, because bbolt's page numbers are not deterministic. The last page is the freelist.
func usedPages(t *testing.T, dir string) (file []byte, starts []int) {
	file, err := os.ReadFile(filepath.Join(dir, FileName))
	must(t, err)
	size := os.Getpagesize()
	u32 := func(at int) int { return int(binary.NativeEndian.Uint32(file[at:])) }
	u64 := func(at int) int { return int(binary.NativeEndian.Uint64(file[at:])) }
	var walk func(id int)
	walk = func(id int) {
		page := id * size
		starts = append(starts, page)
		for i := range pageCount(file[page:]) {
			e := page + pageHeader + i*pageElement
			if pageKind(file[page:]) == branchPage {
				walk(u64(e + 8))
			} else if value := e + u32(e+4) + u32(e+8); u32(e) == 1 && u64(value) != 0 { // a bucket
				walk(u64(value))
			}
		}
	}
	meta := pageHeader
	if u64(size+meta+48) > u64(meta+48) {
		meta += size
	}
	starts = []int{0, size}
	walk(u64(meta + 16))
	return file, append(starts, u64(meta+32)*size)
}

// usedByte returns the offset of a random used byte of a page. Half of the draws are limited to the
// page's headers.
func usedByte(rng *randv2.Rand, page []byte) int {
	used := pageHeader + metaBytes
	if kind := pageKind(page); kind == leafPage || kind == branchPage {
		used = pageHeader + pageElement*pageCount(page)
	}
	if rng.IntN(2) == 0 && pageKind(page) == leafPage {
		used = len(bytes.TrimRight(page, "\x00"))
	}
	return int(rng.Float64() * float64(used))
}

// Wherever a bit flips, the repair loses at most one block, reports that loss, and keeps all keys.
func TestRepairOfAnyFlippedBit(t *testing.T) {
	tier.Long.Require(t)
	seed := 3 + testseed.Of(t)
	rng := randv2.New(randv2.NewPCG(seed, 0))
	// One import gives inline buckets, and twelve give branch pages.
	for _, imports := range []int{1, 12} {
		dir, box, before := busyShop(t, imports)
		sound, starts := usedPages(t, dir)
		for i := range tier.Size(40) / 2 {
			file, page, bit := FileName, rng.IntN(len(starts)), rng.IntN(8)
			at := starts[page] + usedByte(rng, sound[starts[page]:][:os.Getpagesize()])
			switch i % 20 {
			case 0:
				file, page, at = KeysFileName, 0, rng.IntN(100)
			case 1:
				file, at = journalFile, rng.IntN(7*pageBytes)
				page = at / pageBytes
			}
			name := fmt.Sprintf("seed %d, %s, page %d, byte %d, bit %d", seed, file, page,
				at%pageBytes, bit)
			t.Run(name, func(t *testing.T) {
				f := damagedCopy(t, dir, box, file, func(b []byte) { b[at] ^= 1 << bit })
				all, err := f.Repair(t.Context(), "", false)
				if err != nil || f.Damage() != "" || len(all[0].Lost) > 1 ||
					len(all[0].Warnings) > 0 {
					t.Fatalf("%v, %+v", err, all)
				}
				s := f.Main()
				wantAmong(t, s, before, lostRows(all))
				err = s.AddExample("2", orderRow(t, s, 99, true), time.Now())
				if len(all[0].Lost) == 0 && !errors.Is(err, ErrAnswered) {
					t.Errorf("a second outcome: %v", err)
				}
				importOrders(t, s, orderLines(slices.Collect(maps.Keys(before)),
					func(int) int { return 1 }), Source{})
				for n, order := range ordersIn(t, s) {
					if n != 99 && order.first != before[n].first {
						t.Fatalf("order %d has another first day", n)
					}
				}
			})
		}
	}
}

// A running node has the block directory in memory, so it loses nothing if the copy on disk is
// damaged. A stopped node loses the block of each lost entry, but only the name of a lost import
// record.
func TestRepairOfALostDirectory(t *testing.T) {
	for running, lost := range map[bool]int{true: 0, false: engine.MaxBlockRows} {
		f := newForgetful(t)
		s := f.orders(orderKey)
		importOrders(t, s, ordersFrom(10, 10+2*engine.MaxBlockRows), Source{})
		importOrders(t, s, ordersFrom(0, 5), Source{CSV: readers.CSV{AsIs: true}})
		must(t, errors.Join(sendOrder(t, s, 6, 1), sendOrder(t, s, 7, 1)))
		before, st := ordersIn(t, s), s.db().State()
		must(t, s.db().CorruptEntry(st.Blocks[0]))
		must(t, s.db().CorruptEntry(st.Imports[1]))
		if !running {
			f.restart()
		}
		if all := f.repaired(); lostRows(all) != lost || all[0].Table != "orders" {
			t.Errorf("running %v: %+v", running, all)
		}
		must(t, f.Main().CheckStableSplit())
		f.restart()
		wantAmong(t, f.Main(), before, lost)
	}
}

func TestRepairOfAWipedJournal(t *testing.T) {
	dir, box, before := busyShop(t, 1)
	f := damagedCopy(t, dir, box, journalFile, func(b []byte) {
		clear(b[3*pageBytes:][:pageBytes])
	})
	if all := f.repaired(); lostRows(all) != 4 || len(all[0].Warnings) != 2 {
		t.Errorf("%+v", all)
	}
	wantAmong(t, f.Main(), before, 4)
}

func TestTableBeyondRepairNamesTheFix(t *testing.T) {
	dir, box, _ := busyShop(t, 1)
	for _, file := range []string{FileName, KeysFileName} {
		f := damagedCopy(t, dir, box, file, func(b []byte) { clear(b) })
		all, err := f.Repair(t.Context(), "", false)
		if err != nil || !strings.Contains(all[0].Failed, "choir data drop store.db --yes") {
			t.Fatalf("%v, %+v", err, all)
		}
		_, err = f.Drop(FileName)
		f.ok(err)
		importOrders(t, f.orders(), ordersFrom(0, 1), Source{})
	}
}

// A kill or a full disk at any write leaves a table that the next repair completes.
func TestRepairSurvivesAFaultAtEachWrite(t *testing.T) {
	tier.Long.Require(t)
	dir, box, before := busyShop(t, 2)
	for _, rebuilds := range []bool{false, true} {
		for writes, done := 0, false; !done; writes++ {
			f := damagedCopy(t, dir, box, FileName, func([]byte) {})
			s := f.Main()
			flipBlock(t, s, 1)
			if rebuilds {
				must(t, s.db().CorruptEntry(s.db().State().Imports[0]))
			}
			left, after := writes, []*forgetful{f}
			s.db().SetBeforeWrite(func() error {
				if left--; left == -1 {
					after = append(after, damagedCopy(t, f.dir, box, FileName, func([]byte) {}))
				}
				return onlyIf(left < 0, syscall.ENOSPC)
			})
			_, err := f.Repair(t.Context(), "", false)
			f.ok(err)
			done = left >= 0
			s.db().SetBeforeWrite(func() error { return nil })
			for _, f := range after {
				f.repaired()
				wantAmong(t, f.Main(), before, 10)
				if files, _ := filepath.Glob(filepath.Join(f.dir, FileName+"*")); len(files) != 1 {
					t.Errorf("the directory has %q", files)
				}
			}
		}
	}
}
