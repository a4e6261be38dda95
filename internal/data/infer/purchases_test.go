package infer_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/testutil/tier"
)

// purchaseLog returns orders of three lines. The header's first columns name the order, the
// customer, the time and the item. `more` returns the other cells of a row.
func purchaseLog(header string, more func(i int, r *rand.Rand) []any) string {
	return datatest.MakeCSV(header, 600, func(i int, r *rand.Rand) []any {
		order := i / 3
		at := time.Unix(1_750_000_000+int64(order)*5000, 0).UTC().Format(time.DateTime)
		return append([]any{536365 + order, 12000 + order%37, at, 8000 + i*7%61}, more(i, r)...)
	})
}

func TestDraftFindsQuantitiesAndCancellations(t *testing.T) {
	tier.Long.Require(t)
	const english, date = "InvoiceNo,CustomerID,InvoiceDate,StockCode,", "2026-03-04 10:00:00"
	for _, c := range []struct{ header, values, want string }{
		{english + "Quantity", "1|6|-2", "quantity"},
		{english + "Lineitem quantity", "1", "quantity"},
		{english + "Order Item Quantity", "0.5|2|", "quantity"},
		{english + "AMOUNT", "1|1|2", "quantity"},
		{english + "AMOUNT", "15|120|99", ""},
		{english + "Stock quantity", "0|4|9", ""},
		{english + "Refunded quantity", "0|1|2", ""},
		{english + "Order Status", "COMPLETE|CLOSED|CANCELED", "cancelled"},
		{english + "Financial Status", "paid|partially_refunded", "cancelled"},
		{english + "Status", "Shipped|Cancelled by customer", "cancelled"},
		{english + "State", "Ohio|Utah", ""},
		{english + "Subscription status", "active|cancelled", ""},
		{english + "Cancelled at", "|||" + date, "cancelled"},
		{english + "Cancelled at", "", "cancelled"},
		{english + "Cancellation date", date, ""},
		{english + "is_cancelled", "0|0|1", "cancelled"},
		{"basket_id,household_id,transaction_timestamp,product_id,quantity", "0|1|3", "quantity"},
		{"订单编号,会员编号,下单时间,商品编码,购买数量", "1|2", "quantity"},
		{"订单编号,会员编号,下单时间,商品编码,订单状态", "交易成功|交易关闭", "cancelled"},
		{"订单编号,会员编号,下单时间,商品编码,退款状态", "处理中|已取消", ""},
		{"订单编号,会员编号,下单时间,商品编码,取消时间", "|||" + date, "cancelled"},
	} {
		names := strings.Split(c.header, ",")
		text := purchaseLog(c.header, func(_ int, r *rand.Rand) []any { return []any{oneOf(r, c.values)} })
		options := infer.DraftOptions{Label: names[3]}
		d := datatest.DraftFor(t, text, options)
		got := datatest.Drafted(d, names[4])
		if !d.Schema.Baskets || !datatest.Drafted(d, names[0]).Group ||
			got.Quantity != (c.want == "quantity") || got.Cancelled != (c.want == "cancelled") {
			t.Errorf("%s with %s: want %q in %s", names[4], c.values, c.want, d.Schema.Encode())
		}
		lines := strings.SplitAfter(text, "\n")
		rows := lines[1:]
		rand.New(rand.NewPCG(1, 2)).Shuffle(len(rows),
			func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
		shuffled := datatest.DraftFor(t, strings.Join(lines, ""), options).Schema
		if shuffled.Digest() != d.Schema.Digest() {
			t.Errorf("%s: shuffled rows give %s", names[4], shuffled.Encode())
		}
	}
}

func TestEmptyCancellationInheritsLikeOtherOrderFields(t *testing.T) {
	text := purchaseLog("order_id,customer_id,created_at,sku,total,cancelled_at",
		func(i int, _ *rand.Rand) []any { return []any{[]string{"9.5", "", ""}[i%3], ""} })
	d := datatest.DraftFor(t, text, infer.DraftOptions{})
	if c := datatest.Drafted(d, "cancelled_at"); !c.Cancelled || !c.Inherit {
		t.Errorf("drafted %+v", c)
	}
}

// No order in these files repeats an item, but a later one may.
func TestPurchaseLogIsKeyedOnlyByItsLines(t *testing.T) {
	for column, keyed := range map[string]bool{"quantity": false, "line_no": true} {
		text := purchaseLog("order_id,customer_id,created_at,sku,"+column,
			func(i int, _ *rand.Rand) []any { return []any{1 + i%3} })
		d, err := infer.FromFiles(readers.FormatCSV, []infer.File{
			{Name: "north.csv", Reader: strings.NewReader(text)},
			{Name: "south.csv", Reader: strings.NewReader(text)},
		}, infer.JointOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if !d.Schema.Baskets || d.Schema.Keyed() != keyed ||
			datatest.Drafted(d.Draft, column).Quantity == keyed {
			t.Errorf("with %s: %s", column, d.Schema.Encode())
		}
	}
}

func TestDraftOmitsItemsThatLookPersonal(t *testing.T) {
	text := purchaseLog("order_id,customer_id,created_at,itemDescription",
		func(int, *rand.Rand) []any { return nil })
	text = strings.NewReplacer(",8000\n", ",set of 6 place mats\n", ",80", ",tea ").Replace(text)
	d, err := infer.FromFile(readers.FormatCSV, strings.NewReader(text), "shop.csv", readers.CSV{},
		infer.DraftOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if shown := datatest.Shown(d); !d.Schema.Baskets || strings.Contains(shown, "place mats") ||
		!slices.Contains(d.Remarks, "1 item looks like personal data and is not listed") {
		t.Error(shown, d.Remarks)
	}
}

func TestWideExportListsALargeCatalogue(t *testing.T) {
	tier.Long.Require(t)
	const items, unused = 2000, 400 // an equal share of the memory would hold 1,500 items
	header := "customer_id,minute,sku"
	for i := range unused {
		header += fmt.Sprint(",c", i)
	}
	rows := datatest.MakeCSV("", 2*items, func(i int, _ *rand.Rand) []any {
		return []any{100 + i%50, i / 2, fmt.Sprint(strings.Repeat("a", 36), i%items)}
	})
	text := header + "\n" + strings.ReplaceAll(rows[1:], "\n", strings.Repeat(",", unused)+"\n")
	d := datatest.DraftFor(t, text, infer.DraftOptions{Label: "sku"})
	if n := len(d.Schema.LabelColumn().Categories); n != items {
		t.Errorf("the draft lists %d items, want %d", n, items)
	}
}
