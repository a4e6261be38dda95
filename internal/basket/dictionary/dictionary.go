// Package dictionary numbers distinct strings. It needs about 12 bytes per string beside the text,
// and no pointers, whereas a map and a slice need about 60.
package dictionary

import (
	"hash/maphash"
	"strings"
)

// Dictionary numbers strings from 1, and never forgets one. It is not safe for concurrent use.
type Dictionary struct {
	text    strings.Builder
	ends    []uint32 // by number
	table   []int32  // numbers by hash, with linear probing; the length is a power of two
	seed    maphash.Seed
	longest int
}

// New returns an empty dictionary.
func New() *Dictionary {
	return &Dictionary{ends: []uint32{0}, table: make([]int32, 8), seed: maphash.MakeSeed()}
}

// Len returns the largest number plus one.
func (d *Dictionary) Len() int { return len(d.ends) }

// Longest returns the length of the longest string in bytes.
func (d *Dictionary) Longest() int { return d.longest }

// Bytes returns the memory that the dictionary occupies.
func (d *Dictionary) Bytes() int64 {
	return int64(d.text.Cap()) + 4*int64(cap(d.ends)+len(d.table))
}

// Text returns the string with the given number, which must be positive.
func (d *Dictionary) Text(number int32) string {
	return d.text.String()[d.ends[number-1]:d.ends[number]]
}

// Find returns the number of a string, or 0 if it has none.
func (d *Dictionary) Find(s string) int32 { return *d.cell(s) }

// Add returns the number of a string, and assigns one if the string is new.
func (d *Dictionary) Add(s string) int32 {
	if number := d.Find(s); number != 0 {
		return number
	}
	return d.Append(s)
}

// Append gives a string the next number, even if it has one. Find then returns the new number.
func (d *Dictionary) Append(s string) int32 {
	number := int32(len(d.ends))
	if 3*len(d.ends) > 2*len(d.table) {
		d.table = make([]int32, 2*len(d.table))
		for earlier := int32(1); earlier < number; earlier++ {
			*d.cell(d.Text(earlier)) = earlier
		}
	}
	d.text.WriteString(s)
	d.ends = append(d.ends, uint32(d.text.Len()))
	d.longest = max(d.longest, len(s))
	*d.cell(s) = number
	return number
}

// cell returns the cell of the table that holds a string's number, or else the free one for it.
func (d *Dictionary) cell(s string) *int32 {
	mask := uint64(len(d.table) - 1)
	for at := maphash.String(d.seed, s); ; at++ {
		if cell := &d.table[at&mask]; *cell == 0 || d.Text(*cell) == s {
			return cell
		}
	}
}
