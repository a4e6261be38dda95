// Package importlog records when a table took rows, and when it refused a file. The record holds
// times and a kind from a fixed list, and no names or values, so a node may report it.
//
//	r.TakeFile(now, mark)
//	r.Refusal = r.Refuse(now, importlog.KindOf(err))
//	overdue := now.Sub(r.Arrived.Time()) > r.UsualGap()
//
// The package has no clock and stores nothing.
package importlog

import (
	"math/bits"
	"slices"
	"time"

	"choir.example/internal/encoding/canon"
)

// Hour counts hours from 1970, in UTC. Zero means never.
type Hour int64

func hourOf(t time.Time) Hour { return Hour(max(t.Unix()/3600, 0)) }

// Time returns the start of the hour.
func (h Hour) Time() time.Time { return time.Unix(int64(h)*3600, 0) }

func (h Hour) day() int64 { return int64(h) / 24 }

// Record is what a table remembers of its arrivals. Rows change it at most once an hour.
type Record struct {
	Imported Hour // of the last file that was taken
	Arrived  Hour // of that, or of later rows
	Refusal  Refusal
	// A few bits of the digest of the last file that was taken. They are too few to confirm a guess
	// of its rows.
	Mark uint16

	files uint64 // counts those that were taken
	days  uint64 // bit n is set if something arrived n days before Arrived
}

// Refusal is the last refusal of a file.
type Refusal struct {
	At   Hour
	Kind Kind

	files uint64 // of the Record, at that time
}

const (
	// rememberedDays are eight weeks.
	rememberedDays = 56
	// minDays with arrivals make a habit.
	minDays = 4
)

// Arrive notes that rows came. If the clock has gone back, it forgets the days that lie ahead.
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

// TakeFile notes that a file was taken, with or without rows.
func (r *Record) TakeFile(at time.Time, mark uint16) {
	r.Arrive(at)
	r.Imported, r.Mark = r.Arrived, mark
	r.files++
}

// Refuse returns a refusal that comes after the files of the record.
func (r Record) Refuse(at time.Time, kind Kind) Refusal {
	return Refusal{hourOf(at), kind, r.files}
}

// StillRefused reports whether no file was taken since the last refusal.
func (r Record) StillRefused() bool { return r.Refusal.Kind != "" && r.Refusal.files == r.files }

// UsualGap returns the second-longest gap between days with arrivals, in the eight weeks before the
// last one. The longest may be a holiday. It is 0 with fewer than four such days.
func (r Record) UsualGap() time.Duration {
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

// Encode returns the record in at most 80 bytes.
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
	return w.Buf
}

// Decode reads what Encode wrote. It ignores what a later version has appended.
func Decode(b []byte) (Record, error) {
	in := canon.NewReader(b)
	r := Record{Imported: Hour(in.Int()), Arrived: Hour(in.Int()), Mark: uint16(in.Uint()),
		files: in.Uint(), days: in.Uint(),
		Refusal: Refusal{Hour(in.Int()), Kind(in.String()), in.Uint()}}
	return r, in.Err()
}
