// Package importlog records when a table received rows and when it rejected a file, so that late or
// failed imports can be detected. A node may report a Record's hours and its Kind, which is from a
// fixed list. A rejected file's name and exact time are for the node's owner only.
//
//	r.TakeFile(now, mark)
//	r.Refusal = r.Refuse(now, importlog.KindOf(err), name)
//	overdue := now.Sub(r.Arrived.Time()) > r.UsualGap()
//
// The package neither reads the clock nor stores anything.
package importlog

import (
	"math/bits"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"choir.example/internal/encoding/canon"
)

// Hour is a time in hours since the Unix epoch. Zero means never.
type Hour int64

func hourOf(t time.Time) Hour { return Hour(max(t.Unix()/3600, 0)) }

// Time returns the start of the hour.
func (h Hour) Time() time.Time { return time.Unix(int64(h)*3600, 0) }

func (h Hour) day() int64 { return int64(h) / 24 }

// Record is a table's import history. Its times are whole hours, so the arrival of rows changes it
// at most once an hour.
type Record struct {
	Imported Hour // when the last file was imported
	Arrived  Hour // when the last file or rows arrived
	Refusal  Refusal
	// Mark holds 16 bits of the digest of the last imported file. It is kept this short so that
	// nobody can use it to confirm a guess about the file's rows.
	Mark uint16

	files uint64 // number of imported files
	// days is a bit set of the days with imports. Bit n is set if a file or rows arrived n days
	// before Arrived.
	days uint64
}

// Refusal describes the most recent rejection of a file.
type Refusal struct {
	At   Hour
	Kind Kind
	File string // the file's name, which may be shortened; empty if unknown

	files    uint64        // number of files that had been imported before the rejection
	pastHour time.Duration // from the start of At to the rejection
}

// Time returns when the file was rejected. Versions before 7 stored only the hour.
func (r Refusal) Time() time.Time { return r.At.Time().Add(r.pastHour) }

const (
	// rememberedDays is the length of the arrival history: eight weeks.
	rememberedDays = 56
	// minDays is the number of days with arrivals that UsualGap needs.
	minDays = 4
	// maxFileBytes limits a file's name, so that a table can hold the record in memory.
	maxFileBytes = 60
)

// Arrive records that rows arrived. If the clock has moved backwards, it discards the recorded days
// that are now in the future.
func (r *Record) Arrive(at time.Time) {
	hour := hourOf(at)
	if passed := hour.day() - r.Arrived.day(); passed >= 0 {
		r.days <<= passed
	} else {
		r.days >>= -passed
	}
	r.days = r.days&(1<<(rememberedDays+1)-1) | 1
	r.Arrived, r.Imported = hour, min(r.Imported, hour)
}

// TakeFile records that a file was imported, even if it had no rows.
func (r *Record) TakeFile(at time.Time, mark uint16) {
	r.Arrive(at)
	r.Imported, r.Mark = r.Arrived, mark
	r.files++
}

// Refuse returns a Refusal for a file that has just been rejected. The Refusal stores the current
// number of imported files, so that StillRefused can detect a later successful import. Refuse does
// not modify the record.
//
// A repeated file does not make up for a rejected one, so it leaves that file's Refusal in place.
func (r Record) Refuse(at time.Time, kind Kind, file string) Refusal {
	if kind == ImportedBefore && r.StillRefused() && r.Refusal.Kind != ImportedBefore {
		return r.Refusal
	}
	hour := hourOf(at)
	return Refusal{At: hour, Kind: kind, File: shortName(file), files: r.files,
		pastHour: at.Sub(hour.Time())}
}

// shortName returns a file's name without its directory. A long name loses its middle, because
// exports usually differ at their ends.
func shortName(path string) string {
	_, name := filepath.Split(path)
	if len(name) > maxFileBytes {
		const gap = "…"
		const half = (maxFileBytes - len(gap)) / 2
		name = name[:half] + gap + name[len(name)-half:]
	}
	return strings.ToValidUTF8(name, "")
}

// StillRefused reports whether a file was rejected and no file has been imported since.
func (r Record) StillRefused() bool { return r.Refusal.Kind != "" && r.Refusal.files == r.files }

// TypicalGap estimates the longest normal wait between imports. It looks at the days on which data
// arrived, in the eight weeks before the last arrival. It returns the second-longest gap between
// those days, because the longest may be a holiday. It returns 0 if data arrived on fewer than four
// days.
func (r Record) TypicalGap() time.Duration {
	if bits.OnesCount64(r.days) < minDays {
		return 0
	}
	var gaps []int
	for earlier := r.days >> 1; earlier != 0; {
		gap := bits.TrailingZeros64(earlier) + 1
		gaps, earlier = append(gaps, gap), earlier>>gap
	}
	slices.Sort(gaps)
	return time.Duration(gaps[len(gaps)-2]) * 24 * time.Hour
}

// Encode serialises the record in at most 128 bytes.
func (r Record) Encode() []byte {
	var w canon.Writer
	w.Int(int64(r.Imported))
	w.Int(int64(r.Arrived))
	w.Uint(uint64(r.Mark))
	w.Uint(r.files)
	w.Uint(r.days)
	w.Int(int64(r.Refusal.At))
	w.String(string(r.Refusal.Kind))
	w.Uint(r.Refusal.files)
	w.Int(int64(r.Refusal.pastHour))
	w.String(r.Refusal.File)
	return w.Buf
}

// Decode parses the output of Encode. It ignores trailing fields added by later versions.
func Decode(b []byte) (Record, error) {
	in := canon.NewReader(b)
	r := Record{Imported: Hour(in.Int()), Arrived: Hour(in.Int()), Mark: uint16(in.Uint()),
		files: in.Uint(), days: in.Uint(),
		Refusal: Refusal{At: Hour(in.Int()), Kind: Kind(in.String()), files: in.Uint()}}
	if in.More() { // since version 7
		r.Refusal.pastHour = time.Duration(in.Int())
		r.Refusal.File = in.String()
	}
	return r, in.Err()
}
