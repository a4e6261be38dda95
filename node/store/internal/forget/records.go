package forget

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"strings"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
)

// An erased customer's records must not return when an export or a request lacks the name. A Person
// therefore also lists values that stand for records. They match only rows without a customer.
// Tombstones store these values, so their derivation must never change.

// scope says which rows a record's value matches. A records.Source is the scope of its own rows.
type scope uint64

const (
	allSources = scope(records.Loose) // a loose row may be from any source
	requests   = scope(1 << 32)       // so may a request, a post or feedback
)

// recordIDs derives the values of the records that have an id. It is not safe for concurrent use.
type recordIDs struct {
	layout *records.Layout
	orders *records.Layout // ignores the key; nil if the table has no order number
	// The salts are hashes of the names of the id columns. ownKey includes the name of the table.
	key, ownKey, order uint64
}

// recordIDsOf returns nil if the schema has no ids, or cannot be searched for customers.
func recordIDsOf(s *schemas.Schema) *recordIDs {
	// A session has a tombstone of its own, so it is no order number here.
	numbered := records.HasOrderNumber(s) && !s.Columns[schemas.GroupIndex(s)].Session
	if !s.Keyed() && !numbered || !VisitorsOf(s).Searchable() {
		return nil
	}
	r := &recordIDs{layout: records.NewLayout(s)}
	if keys := schemas.NewKeys(s); keys != nil {
		r.key = saltOf("key", keys.Columns()...)
		r.ownKey = saltOf("key of a table", append(keys.Columns(), s.Name)...)
	}
	if numbered {
		r.orders = r.layout.UpTo(records.Order)
		r.order = saltOf("order", schemas.GroupKeys(s).Columns()...)
	}
	return r
}

func saltOf(purpose string, names ...string) uint64 {
	sum := sha256.Sum256([]byte("choir/erased/v1|" + purpose + "|" + strings.Join(names, "\x00")))
	return binary.BigEndian.Uint64(sum[:])
}

// erased returns the values that the erasure of a row blocks, or nil if the row has no id.
func (r *recordIDs) erased(row schemas.Row, source records.Source) (values Person) {
	if r == nil {
		return nil
	}
	scopes := []scope{scope(source), requests}
	if source == records.Loose {
		scopes = scopes[:1]
	}
	if record := r.layout.Of(row); record.Kind == records.Key {
		return appendScoped(nil, r.ofKey(record, row), scopes...)
	}
	values = appendScoped(nil, r.ofOrder(row, source == records.Loose), scopes...)
	return appendScoped(values, r.ofUndatedOrder(row), requests)
}

// matching returns the values that block a row without a customer. A table may have gained its key
// after an erasure, so they include those of the order number.
func (r *recordIDs) matching(row schemas.Row, from Provenance) (values Person) {
	scopes := []scope{allSources, scope(from.Source)}
	switch {
	case from.Request:
		scopes[1] = requests
	case from.Source == records.Loose:
		scopes = scopes[:1]
	}
	if record := r.layout.Of(row); record.Kind == records.Key {
		values = appendScoped(values, r.ofKey(record, row), scopes...)
	}
	values = appendScoped(values, r.ofOrder(row, from.Request), scopes...)
	if from.Request && from.GuessedTime {
		values = appendScoped(values, r.ofUndatedOrder(row), requests)
	}
	return values
}

// ofKey returns two hashes of a key. The first holds within the table. Unrelated tables may both
// number their rows in a column "id", so the second, for other tables, includes the day, or else
// the row's values.
func (r *recordIDs) ofKey(record records.Record, row schemas.Row) []uint64 {
	var evidence uint64
	if at, dated := r.layout.Time(row); dated {
		evidence = uint64(r.layout.Day(at))
	} else {
		evidence = r.layout.SaleHash(row)
	}
	return []uint64{hashOf(r.ownKey, record), fold(hashOf(r.key, record), evidence)}
}

// ofOrder returns the hashes of a row's order. If the row's time is inexact and near midnight, they
// cover both days.
func (r *recordIDs) ofOrder(row schemas.Row, inexact bool) []uint64 {
	at, dated := r.layout.Time(row)
	if !dated {
		return r.ofUndatedOrder(row)
	}
	day := r.layout.Day(at)
	hashes := r.onDay(nil, row, day)
	// A new time zone may move the order to another day, but then leaves its time as it is.
	for _, undated := range r.ofUndatedOrder(row) {
		hashes = append(hashes, fold(undated, math.Float64bits(at+0)))
	}
	if inexact && at >= earliest {
		for _, near := range []float64{at - records.Slack, at + records.Slack} {
			if other := r.layout.Day(near); other != day {
				hashes = r.onDay(hashes, row, other)
			}
		}
	}
	return hashes
}

func (r *recordIDs) ofUndatedOrder(row schemas.Row) []uint64 {
	return r.onDay(nil, row, records.NoDay)
}

func (r *recordIDs) onDay(hashes []uint64, row schemas.Row, day int64) []uint64 {
	if r.orders == nil {
		return hashes
	}
	if record := r.orders.OnDay(row, day); record.Kind == records.Order {
		hashes = append(hashes, hashOf(r.order, record))
	}
	return hashes
}

func hashOf(salt uint64, r records.Record) uint64 { return fold(fold(salt, r.High), uint64(r.Low)) }

func appendScoped(values Person, hashes []uint64, scopes ...scope) Person {
	for _, hash := range hashes {
		for _, s := range scopes {
			values = append(values, recordValue(fold(hash, uint64(s))))
		}
	}
	return values
}

// fold adds x to a hash, with the finaliser of SplitMix64 (Steele, Lea and Flood, 2014).
func fold(hash, x uint64) uint64 {
	x = (hash ^ x) + 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// recordValue converts 55 bits of a hash to an integer between -2^61 and -2^53. The values of
// sessions and customers are all higher.
func recordValue(hash uint64) float64 {
	const mantissa = 1<<52 - 1
	return -math.Ldexp(float64(1<<52|hash&mantissa), 1+int(hash>>61))
}
