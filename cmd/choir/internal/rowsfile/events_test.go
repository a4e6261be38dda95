package rowsfile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/interview"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/usererr"
)

// eventLog returns a file of 60 sessions with five events each. `cells` names a generator below for
// each column, or lists values that the rows cycle through, separated by "|".
func eventLog(header, cells string) string {
	return rows(header, 300, func(i int) string {
		session, searches := i/5, i%5 == 0
		at := time.Date(2026, 3, 1, 8, 0, 0, 0, time.UTC).Add(time.Duration(i) * 37 * time.Minute)
		item := (session*7 + i%5*3) % 20
		known := map[string]any{
			"time": at.Format(time.DateTime), "utc": at.Format(time.DateTime) + " UTC",
			"day": at.Format(time.DateOnly), "yyyymmdd": at.Format("20060102"),
			"s": at.Unix(), "ms": at.UnixMilli(), "us": at.UnixMicro(), "row": 9000 + i,
			"session": fmt.Sprint("s", session), "visit": 4000 + session,
			"user": 100 + session%25, "member": onlyIf(session%3 == 0, fmt.Sprint("u", session%27)),
			"item": 7000 + item, "viewed": onlyIf(!searches, fmt.Sprint("p", item)),
			"term":  onlyIf(searches, "secret "+cycle("lamp tray 花瓶")(session)),
			"query": fmt.Sprint("secret", item%14), "order": onlyIf(i%5 == 4, 500+session), "empty": "",
		}
		var row []string
		for cell := range strings.FieldsSeq(cells) {
			value, ok := known[cell]
			values := strings.Split(cell, "|")
			if !ok {
				value = values[i%len(values)]
			}
			row = append(row, fmt.Sprint(value))
		}
		return strings.Join(row, ",")
	})
}

const shopHeader = "event_time,session_id,user_id,event_type,product_id,search_term"

func shopEvents() string {
	return eventLog(shopHeader, "time session member search|view|view|cart|purchase viewed term")
}

// hasRoles returns patterns for the table of columns. An empty name means that no column has the
// role.
func hasRoles(item, when, session, customer, event, search, purchase string) draftCase {
	c := draftCase{want: all("baskets: true", purchase),
		not: all("warning", "skip", "secret", "group:", "key:", "quantity:", "--key", "encoder")}
	for role, name := range map[string]string{"label": item, "time": when, "session": session,
		"customer": customer, "event": event, "search": search} {
		if name == "" {
			c.not = append(c.not, `(?m)^\S+  +`+role+" ")
		} else {
			c.want = append(c.want, "\n"+name+" +"+role+" ")
		}
	}
	return c
}

func TestDraftRecognisesEventLogs(t *testing.T) {
	cases := map[string]draftCase{}
	add := func(name, header, cells string, c draftCase) {
		c.files = all(eventLog(header, cells))
		cases[name] = c
	}
	add("RetailRocket", "timestamp,visitorid,event,itemid,transactionid",
		"ms user view|view|view|addtocart|transaction item order",
		hasRoles("itemid", "timestamp", "", "visitorid", "event", "", `purchase: \[transaction\]`))
	add("REES46", "event_time,event_type,product_id,category_id,brand,price,user_id,user_session",
		"utc view|view|cart|remove_from_cart|purchase item 1|2|3 acme|zeta|bolt 1.5|2.5|9.9 user session",
		hasRoles("product_id", "event_time", "user_session", "user_id", "event_type", "",
			`purchase: \[purchase\]`))
	add("Taobao", "user_id,item_id,category_id,behavior_type,timestamp",
		"user item 1|2|3 pv|pv|fav|cart|buy s",
		hasRoles("item_id", "timestamp", "", "user_id", "behavior_type", "", `purchase: \[buy\]`))
	add("OTTO", "session,aid,ts,type", "visit item ms clicks|clicks|clicks|carts|orders",
		hasRoles("aid", "ts", "session", "", "type", "", `purchase: \[orders\]`))
	add("Yoochoose", "Session ID,Timestamp,Item ID,Category", "visit time item 0|S|1",
		hasRoles("Item ID", "Timestamp", "Session ID", "", "", "", ""))
	add("Diginetica", "sessionId,userId,itemId,timeframe,eventdate", "visit NA item row day",
		hasRoles("itemId", "eventdate", "sessionId", "userId", "", "", ""))
	add("GA4", "event_date,event_timestamp,event_name,user_id,user_pseudo_id,ga_session_id,"+
		"ga_session_number,item_id,item_name,quantity",
		"yyyymmdd us view_item|select_item|add_to_cart|begin_checkout|purchase member user visit "+
			"1|2|3 item a|b|c 1|2",
		hasRoles("item_id", "event_timestamp", "ga_session_id", "user_id", "event_name", "",
			`purchase: \[purchase\]`))
	add("Best Buy", "user,sku,category,query,click_time", "user item a|b|c query time",
		hasRoles("sku", "click_time", "", "user", "", "query", ""))
	add("Chinese", "时间,会话ID,用户ID,行为类型,商品ID,搜索词",
		"time session member 搜索|浏览|浏览|加入购物车|下单 viewed term",
		hasRoles("商品ID", "时间", "会话ID", "用户ID", "行为类型", "搜索词", `purchase: \[下单\]`))
	add("German", "Zeit,Sitzung,Aktion,Artikel,Suchbegriff",
		"time session Suche|Ansicht|Ansicht|Warenkorb|Kauf viewed term",
		hasRoles("Artikel", "Zeit", "Sitzung", "", "Aktion", "Suchbegriff", `purchase: \[Kauf\]`))
	add("Spanish", "fecha,id_sesion,tipo_evento,id_producto", "time session vista|vista|compra item",
		hasRoles("id_producto", "fecha", "id_sesion", "", "tipo_evento", "", `purchase: \[compra\]`))
	add("a cookie, and an id for each event", "id,at,cookie_id,what,sku",
		"row time session click|click|buy item",
		hasRoles("sku", "at", "cookie_id", "", "what", "", `purchase: \[buy\]`))
	add("no customer or search yet", shopHeader, "time session empty view item empty",
		hasRoles("product_id", "event_time", "session_id", "user_id", "event_type", "search_term",
			`categories: \[view\], event: true, purchase: \[purchase\]`))
	shops := hasRoles("product_id", "event_time", "session_id", "user_id", "event_type", "search_term",
		`purchase: \[buy, purchase\]`)
	shops.files, shops.jointOnly = all(shopEvents(),
		eventLog(shopHeader, "time visit empty view|view|buy p1|p2|p3|p4 empty")), true
	shops.want = append(shops.want, `\{name: session_id, session: true\}`, "by: session_id",
		`\{name: search_term, search: true\}`, `hashed: true, owner: true`)
	shops.not = append(shops.not, `(user|product)_id, [^}]*required`)
	cases["two shops"] = shops
	checkDrafts(t, cases)
}

func TestDraftLeavesOtherFilesAlone(t *testing.T) {
	const events = "(session|event|search): true"
	file := func(header, cells string) []string { return all(eventLog(header, cells)) }
	checkDrafts(t, map[string]draftCase{
		"an outcome": {files: file("at,session_id,sku,clicked", "time session item yes|no|no"),
			want: all("label: clicked", "may be an outcome.*pass --session session_id"), not: all(events)},
		"a status": {files: file("at,session_id,sku,status", "time session item paid|open|lost"),
			want: all("label: status"), not: all(events)},
		"another label": {files: all(eventLog(shopHeader, "time session user view|cart|buy item empty")),
			label: "event_type", not: all(events, "baskets: true")},
		"order lines": {files: file("day,session_id,user_id,sku,qty", "day session user item 1|2"),
			want: all("quantity: true", "suggests that the rows are purchases"), not: all(events)},
		"purchases by type": {files: file("day,user_id,sku,type", "day user item sale|sale|return"),
			want: all("baskets: true"), not: all(events, "--event ")},
		"payment terms": {files: file("day,user_id,sku,terms", "day user item net30|cash"),
			want: all("baskets: true"), not: all(events)},
		"meals": {files: file("day,user_id,dish,session", "day user item lunch|dinner"),
			want: all("baskets: true"), not: all(events)},
		"codes without a session": {files: file("at,user_id,sku,action", "time user item 1|1|2|4"),
			want: all("baskets: true", "pass --event.*action=VALUE"), not: all(events)},
	})
}

func TestEventFlags(t *testing.T) {
	shop := all(shopEvents())
	unnamed := all(eventLog("at,a,b,sku,c,ok", "time session 1|1|2|4 viewed term yes|no"))
	checkDrafts(t, map[string]draftCase{
		"all three": {files: unnamed, flags: DraftFlags{Session: "a", Event: "b=4, 2", Search: "c"},
			want: all("name: a, session", `name: b, .*purchase: \["4", "2"\]`, "name: c, search"),
			not:  all("secret", "warning")},
		"no known purchase": {files: unnamed, flags: DraftFlags{Session: "a", Event: "b"},
			want: all(`purchase: \[purchase\]`, "recognised as a purchase.*--event.*b=VALUE")},
		"a misspelt purchase": {files: shop, flags: DraftFlags{Event: "event_type=bye"},
			refusal: `(?s)no row has "bye".*"purchase".*--event.*event_type=VALUE`},
		"a purchase of another shop": {files: shop, flags: DraftFlags{Event: "event_type=buy,purchase"},
			want: all(`purchase: \[buy, purchase\]`), not: all("warning")},
		"no session": {files: shop, flags: DraftFlags{Session: "none"},
			want: all("by: user_id", "200 rows have no customer.*--session"), not: all("session: true")},
		"no search": {files: shop, flags: DraftFlags{Search: "none"},
			want: all("ignore:\n  - search_term"), not: all("secret")},
		"a purchase log": {files: shop, want: all("form a basket", "by: user_id"),
			flags: DraftFlags{Baskets: true, Session: "none", Event: "none", Search: "none"}},
		"the session as the owner": {files: shop, flags: DraftFlags{Owner: "session_id"},
			want: all("session_id, .*owner: true"), not: all("session: true")},
		"no owner": {files: shop, flags: DraftFlags{Owner: "none"}, not: all("owner: true")},
		"no visitor": {files: unnamed, flags: DraftFlags{Event: "b"},
			refusal: "no session or customer column"},
		"a shop without customers": {jointOnly: true, refusal: "(?s)b.csv has no column.*--owner none",
			files: append(shop, eventLog("event_time,session_id,product_id", "time session p1|p2"))},
		"no time": {files: all(eventLog("a,sku", "session item")), flags: DraftFlags{Session: "a"},
			refusal: "no time column"},
		"too many kinds": {files: all(eventLog("at,session,b,sku", "time session row item")),
			flags: DraftFlags{Event: "b"}, refusal: "between 1 and 100"},
		"an unknown column": {files: shop, flags: DraftFlags{Event: "x=buy"},
			refusal: `--event: a.csv has no column "x"`},
		"a term as the owner": {files: shop, refusal: "both name column search_term",
			flags: DraftFlags{Search: "search_term", Owner: "search_term"}},
		"a group": {files: shop, flags: DraftFlags{Session: "session_id", Group: "user_id"},
			refusal: "describe an event log"},
	})
}

func TestDraftWarnsOfEqualEventTimes(t *testing.T) {
	const header = "at,session_id,event_type,sku"
	reversed := func(file string) string {
		lines := slices.Collect(strings.Lines(file))
		slices.Reverse(lines[1:])
		return strings.Join(lines, "")
	}
	days := eventLog(header, "day session view|view|cart item")
	orders := rows(header, 300, func(i int) string {
		return fmt.Sprintf("2026-03-01 08:0%d:00,s%d,%s,p%d", min(i%5, 2), i/5,
			cycle("view cart buy buy buy")(i), i%19)
	})
	quick := rows(header, 300, func(i int) string {
		return fmt.Sprintf("%d,s%d,view,p%d", 1772352000000+int64(i)*100, i/5, i%19)
	})
	checkDrafts(t, map[string]draftCase{
		"milliseconds": {files: all(quick), want: all("event: true"), not: all("same time")},
		"only dates":   {files: all(days), not: all("warning")},
		"newest first": {files: all(reversed(days)), not: all("warning")},
		"one date": {files: all(eventLog(header, "2026-03-01 session view|view|cart item")),
			refusal: `column at: \d+ % of the events have the same time.*\n.*--as-is`},
		"one date, oldest first": {files: all(eventLog(header, "2026-03-01 session view|view|cart item")),
			asIs: true, want: all("event: true"), not: all("same time")},
		"fine times": {files: all(reversed(shopEvents())), not: all("warning")},
		"orders":     {files: all(orders), want: all("event: true"), not: all("warning")},
		"shops with the same ids": {files: all(shopEvents(), shopEvents()), jointOnly: true,
			not: all("same time")},
	})
}

func TestDraftTreatsNotSetAsMissing(t *testing.T) {
	notSet := func(header, cells string) string {
		return strings.ReplaceAll(eventLog(header, cells), ",,", ",(not set),")
	}
	searches := notSet("at,session_id,sku,event_name,query", "time session viewed view|cart term")
	views := notSet("at,session_id,sku,event_name", "time session viewed view|cart")
	want := all("event: true", `treated as a missing value, as with --missing.*\(not set\)`)
	not := all(`categories: [^}]*not set`)
	checkDrafts(t, map[string]draftCase{
		"with searches":    {files: all(searches), want: want, not: not},
		"without searches": {files: all(views), want: want, not: not},
		"two shops":        {files: all(views, views), jointOnly: true, want: want, not: not},
	})
	_, err := infer.FromReader("", strings.NewReader(views), "pipe", readers.CSV{})
	hinted, ok := errors.AsType[*usererr.Hinted](err)
	if !ok || !strings.Contains(hinted.Hint, "--missing") {
		t.Errorf("a pipe: %v", err)
	}
	_, err = infer.FromReader("", strings.NewReader(views), "pipe", readers.CSV{Missing: "(not set)"})
	if err != nil {
		t.Errorf("a pipe with the flag: %v", err)
	}
}

func TestASearchTermIsNeverTheCustomer(t *testing.T) {
	addresses := eventLog("at,session_id,sku,query", "time session item secret@a.example|b@a.example")
	rare := all(eventLog("user_id,query,sku,time", "row query item time"))
	checkDrafts(t, map[string]draftCase{
		"guests":            {files: all(addresses), not: all("owner: true", "secret")},
		"rare customers":    {files: rare, label: "sku", want: all("user_id, .*owner: true")},
		"an explicit owner": {files: rare, flags: DraftFlags{Owner: "user_id"}, want: all("by: user_id")},
		"public terms": {files: rare, flags: DraftFlags{PublicValues: all("query")},
			not: all("secret")},
	})
}

// The table of columns and the interview show the summaries' cells on a terminal.
func TestSummariesQuoteNoSearchTerm(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.csv")
	if err := os.WriteFile(path, []byte(shopEvents()), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, flags := range []DraftFlags{{}, {Search: "none"}} {
		from := SchemaSource{File: path, Flags: &Flags{}, DraftFlags: flags}
		for _, shops := range [][]shopsfile.Shop{nil, {{File: path}, {File: path}}} {
			d, err := from.draftQuietly(shops)
			if err != nil {
				t.Fatal(err)
			}
			if text := fmt.Sprint(d.Files, d.Table.Columns); strings.Contains(text, "secret") ||
				!strings.Contains(text, "cart") {
				t.Errorf("%+v: %s", flags, text)
			}
		}
	}
}

func TestInterviewAboutEvents(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.csv")
	if err := os.WriteFile(path, []byte(shopEvents()), 0o600); err != nil {
		t.Fatal(err)
	}
	from := SchemaSource{File: path, Flags: &Flags{}}
	// The questions are about the label, session, event, purchases, search and customer.
	for answers, want := range map[string]string{
		"\n\n\n\n\n\n":                  "",
		"\n\n\ncart,purchase\nnone\n\n": " --event 'event_type=cart,purchase' --search none",
		"\nnone\nnone\n\n\n":            " --session none --event none",
	} {
		var out strings.Builder
		flags, err := interview.Run(t.Context(), interview.Config{In: strings.NewReader(answers),
			Out: &out, Given: from.has, Draft: func(flags []interview.Flag) (interview.Draft, error) {
				return from.with(flags).draftQuietly(nil)
			}})
		if got := interview.Command(nil, flags); err != nil || got != "choir --label product_id"+want {
			t.Errorf("%q: got %s, %v\n%s", answers, got, err, &out)
		}
	}
}
