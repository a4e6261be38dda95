package rowsfile

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

// sales returns the files of two shops, with 100 orders of three lines. The first order is a guest's.
func sales(customer, label string, item func(line int) string) []string {
	text := fmt.Sprintf("order_id,%s,ordered_at,%s,quantity,status\n", customer, label)
	for i := range 300 {
		order, who := i/3, ""
		if order > 0 {
			who = fmt.Sprint("nc", order%20)
		}
		text += fmt.Sprintf("N%d,%s,%s,%s,%d,%s\n", 1000+order, who,
			time.Unix(1_750_000_000+int64(order)*5000, 0).UTC().Format(time.DateTime), item(i), 1+i%4,
			strings.Fields("paid paid paid sent returned 已退货 退款成功")[order%7])
	}
	return all(text, text)
}

func teas(line int) string { return fmt.Sprint("tea ", line%31) }

func TestDraftRecognisesPurchaseLogs(t *testing.T) {
	tier.Long.Require(t)
	baskets, forced := all("baskets: true"), DraftFlags{Baskets: true}
	unnamed := sales("customer_id", "what", teas)
	coded := all(strings.ReplaceAll(sales("customer_id", "sku", teas)[0], ",sent", ",9"))
	checkDrafts(t, map[string]draftCase{
		"an unknown status": {files: coded, refusal: `meaning is unknown: "9"\n.*--cancelled VALUE`},
		"a named status": {files: coded, flags: DraftFlags{Cancelled: all("9")},
			want: all(`oneOf: .*"9".*cancelled: true`)},
		"Chinese names": {files: sales("会员卡号", "商品条码", teas), want: baskets},
		"a given owner": {files: sales("card_no", "barcode", teas), flags: DraftFlags{Owner: "card_no"},
			want: baskets},
		"a title": {files: sales("customer_id", "title", teas), label: "title", want: baskets},
		"a title without a quantity": {label: "title", not: baskets,
			files: all(strings.Replace(unnamed[0], "what,quantity", "title,age", 1))},
		"many classes": {files: unnamed, label: "what", want: all("pass --baskets"), not: baskets},
		"few classes":  {files: unnamed, label: "status", not: all("baskets")},
		"forced":       {files: unnamed, label: "what", flags: forced, want: baskets},
		"no item":      {files: unnamed, flags: forced, refusal: `no item column.*\n.*--label`},
		"a recurring id": {files: sales("card_no", "sku", teas), flags: forced,
			refusal: `column card_no: its ids recur.*\n.*--owner card_no.*--owner none`},
		"no customer": {files: sales("store_id", "sku", teas), flags: forced,
			want: all("by: order_id", "no customer column.*--owner")},
		"receipts by choice": {files: sales("customer_id", "sku", teas),
			flags: DraftFlags{Baskets: true, Owner: "none"}, want: all("by: order_id")},
		"possible receipts": {files: sales("store_id", "sku", teas), label: "sku",
			want: all("in one order_id, pass --baskets"), not: baskets},
		"no customer or receipt": {files: sales("card_no", "sku", teas),
			flags:   DraftFlags{Baskets: true, Group: "none"},
			refusal: `no customer or receipt column.*\n.*--owner`},
		"no time": {files: unnamed, label: "what", refusal: `no time column.*\n.*--time`,
			flags: DraftFlags{Baskets: true, Ignore: all("ordered_at")}},
		"forced personal data": {label: "what", flags: forced, refusal: "e-mail addresses",
			files: sales("customer_id", "what", func(i int) string { return fmt.Sprint(i%31, "a@b.com") })},
		"notes": {files: sales("customer_id", "sku", teas),
			want: all("\nquantity +quantity", "note: [36] rows have no customer",
				`\nstatus +cancelled .* counts: "paid", "sent", skips: `)},
	})
}

func TestDraftAsksAboutOneIDForAllGuests(t *testing.T) {
	// Every `every`th order has the id, and the other customers have about five orders each.
	log := func(id string, every int) []string {
		return all(rows("order_id,customer_id,ordered_at,sku", 600, func(i int) string {
			order, who := i/2, id
			if order%every != 0 {
				who = fmt.Sprint(1 + order%59)
			}
			return fmt.Sprintf("N%d,%s,%s,%s", 1000+order, who,
				time.Unix(1_750_000_000+int64(order)*5000, 0).UTC().Format(time.DateTime), teas(i))
		}))
	}
	events := strings.ReplaceAll(eventLog("at,session_id,user_id,sku,event_name",
		"time session user item view|cart"), ",100,", ",guest,")
	missing := func(id string) string { return `customer_id: the id "` + id + `".*\n.*` }
	checkDrafts(t, map[string]draftCase{
		"a word": {files: log("Guest", 50),
			refusal: missing("Guest") + "--owner customer_id --guests Guest;.*--guests none --as-is"},
		"a placeholder":            {files: log("0", 10), refusal: missing("0") + "--guests 0"},
		"a busy id":                {files: log("500", 2), refusal: missing("500") + "--guests none"},
		"another finding's answer": {files: log("500", 2), asIs: true, refusal: missing("500")},
		"a confirmed id": {files: log("500", 2), flags: DraftFlags{Guests: all("none")},
			want: all("baskets: true"), not: all("guests:")},
		"a declared id": {files: log("0", 10), flags: DraftFlags{Owner: "customer_id", Guests: all("0")},
			want: all("baskets: true", `guests: \["0"\]`, "60 rows have no customer")},
		"a person's id": {files: log("anna@example.com", 2), refusal: "may be a person's",
			flags: DraftFlags{Owner: "customer_id", Guests: all("anna@example.com")}},
		"a person's id is not offered": {files: log("anna@example.com", 2),
			refusal: `leave it empty.*\n[^-]*--guests none`},
		"no column": {files: log("0", 10), flags: DraftFlags{Guests: all("0")},
			refusal: "requires --owner"},
		"one visit": {files: log("Cash", 1000), refusal: "--guests none --as-is"},
		"a further word": {files: log("Cash", 1000), refusal: missing("Cash") + "--guests Cash",
			flags: DraftFlags{Owner: "customer_id", Guests: all("guest")}},
		"a declared id in an event log": {files: all(events),
			flags: DraftFlags{Owner: "user_id", Guests: all("Guest")}, want: all(`guests: \[Guest\]`)},
		"a good customer": {files: log("500", 5), want: all("baskets: true")},
		"customer 0":      {files: log("0", 50), want: all("baskets: true")},
		"an event log":    {files: all(events), refusal: `user_id: the id "guest"`},
	})
}

func TestRiskDraftAsksAboutOneIDForAllGuests(t *testing.T) {
	orders := func(timed bool) []string {
		text := rows("ordered_at,customer_id,total,returned", 300, func(i int) string {
			who := fmt.Sprint("C", 100+i%59)
			if i%5 < 2 {
				who = "guest"
			}
			return fmt.Sprintf("%s,%s,%d.5,%v",
				time.Unix(1_750_000_000+int64(i)*50_000, 0).UTC().Format(time.DateTime), who, i%47, i%7 < 2)
		})
		if !timed {
			text = regexp.MustCompile(`(?m)^[^,\n]*,`).ReplaceAllString(text, "")
		}
		return all(text)
	}
	const asked = `customer_id: the id "guest".*\n.*--guests guest`
	checkDrafts(t, map[string]draftCase{
		"with history": {files: orders(true), label: "returned", flags: DraftFlags{LabelDelay: "7d"},
			refusal: asked},
		"without times": {files: orders(false), label: "returned", refusal: asked},
		"declined": {files: orders(true), label: "returned", flags: DraftFlags{Guests: all("none")},
			refusal: "otherwise pass --as-is"},
		"confirmed": {files: orders(true), label: "returned", flags: DraftFlags{Guests: all("none")},
			asIs: true, want: all("owner: true")},
		"part of the key": {files: orders(true), label: "returned", refusal: "remove its rows",
			flags: DraftFlags{Owner: "customer_id", Key: all("customer_id", "ordered_at")}},
	})
}

func TestGuestsLeaveOtherColumnsAlone(t *testing.T) {
	orders := rows("customer_id,payment,total,returned", 300, func(i int) string {
		who := fmt.Sprint("C", 100+i%59)
		if i%5 < 2 {
			who = []string{"cash", "Cash"}[i%5]
		}
		return fmt.Sprintf("%s,%s,%d.5,%v", who, []string{"cash", "card"}[i%2], i%47, i%7 < 2)
	})
	checkDrafts(t, map[string]draftCase{
		"declared": {files: all(orders, strings.ReplaceAll(orders, ".5,", ".25,")), label: "returned",
			flags: DraftFlags{Owner: "customer_id", Guests: all("cash")},
			want:  all(`owner: true, guests: \[cash\]`, `categories: \[(card, cash|cash, card)\]`)},
	})
}

func TestDraftKeepsTheItem1000ApartFrom1(t *testing.T) {
	log := sales("customer_id", "sku", func(line int) string {
		if line%31 == 0 {
			return "1.000"
		}
		return fmt.Sprint(line % 31)
	})
	rare := sales("customer_id", "sku", func(line int) string {
		if line >= 30 && line < 33 { // one order
			return "1.000"
		}
		return fmt.Sprint(line % 31)
	})
	padded := rows("region_code,total,returned", 300, func(i int) string {
		return fmt.Sprintf("%d.000,%d.5,%v", 1+i%3*10, i%47, i%7 < 2)
	})
	checkDrafts(t, map[string]draftCase{
		"both": {files: log[:1], want: all(`categories: .*"1\.000"`, `categories: .*"1"`)},
		"a rare item": {files: rare[:1], want: all(`categories: .*"1"`),
			not: all(`categories: .*"1\.000"`)},
		"padded codes": {files: all(padded), label: "returned", want: all(`categories: .*"11"`)},
	})
}

func TestDraftListsOneSpellingOfANumber(t *testing.T) {
	log := sales("customer_id", "sku", func(line int) string {
		switch {
		case line >= 30 && line < 33: // one order
			return "1.0"
		case line%31 == 7:
			return "A7"
		case line%31 == 8:
			return "8.0"
		}
		return fmt.Sprint(line % 31)
	})
	checkDrafts(t, map[string]draftCase{
		"among words": {files: log[:1], want: all(`categories: .*"1"`, `categories: .*"8\.0"`),
			not: all(`categories: .*"1\.0"`)},
	})
}
