package schemas

import (
	"fmt"
	"regexp"
	"strings"
)

// A cancelled column with OneOf skips the rows with a listed status. Shops have many spellings for
// those, so a draft lists the ones that it sees, and an import refuses one that is not listed.

// cancelStems matches the start of a word that says that an order was cancelled or paid back.
const cancelStems = `(?:cancel|refund|\bvoid|\breturn(?:ed|s)?\b|storn|erstatt|retour|annul|\banul|` +
	`rembours|reembols|rimbors|devuelt|devolvid|отмен|` +
	`取消|退款|退货|关闭|作废|キャンセル|返品|返金|취소)`

var (
	cancelStem = regexp.MustCompile(cancelStems)
	// stillSold matches the phrases in which a stem does not undo the sale, or not all of it.
	stillSold = regexp.MustCompile(
		`(?:\b(?:un|not?|non|never|nicht|keine?|pas|sin|não|sem|part|partly|partial(?:ly)?|teil(?:weise)?|` +
			`partiellement|par[cz]ialmente|pending|awaiting)|未|不|无|部分|申请|一部) ?(?:yet )?` +
			cancelStems + `|` +
			cancelStems + `\pL* (?:partial|in part|partiel|par[cz]ial|requested|request$|` +
			`angefragt|abgelehnt)|` +
			`(?:cancel|cancell?ation|refund|return) (?:pending|denied|declined|rejected|failed)|` +
			`(?:cancell?|refund)able|退款(?:中|失败|关闭)`)
	wordGaps = strings.NewReplacer("_", " ", "-", " ")
)

// SaysCancelled reports whether a status seems to undo a sale, as "Cancelled by seller" and "void"
// do, and "not cancelled" and "partially refunded" do not.
func SaysCancelled(status string) bool {
	status = wordGaps.Replace(strings.ToLower(Narrow(status)))
	return cancelStem.MatchString(stillSold.ReplaceAllString(status, ";"))
}

// CheckStatus rejects a status that seems to undo a sale, unless cancelled column c lists it.
func CheckStatus(c *Column, status string) error {
	if !SaysCancelled(status) || Declares(c, Composed(status)) {
		return nil
	}
	return fmt.Errorf("the status %s may mark a cancelled line; in the schema, add it to the column's "+
		"oneOf to skip such lines, or to its noneOf to count them", Quoted(status))
}
