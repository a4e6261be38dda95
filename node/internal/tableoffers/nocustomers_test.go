package tableoffers

import (
	"strings"
	"testing"

	choirv1 "choir.example/proto/choir/v1"
)

func TestAJobNeverDeclaresNoCustomers(t *testing.T) {
	own := orders(t, `"grow"`, `"noCustomers"`)
	if own.WithoutKeys().NoCustomers {
		t.Error("the job's schema has the declaration")
	}
	_, offered, err := parse(&choirv1.TableOffer{Schema: own.Encode()})
	if err != nil || offered.NoCustomers {
		t.Errorf("offered %+v, %v", offered, err)
	}
	for column, kept := range map[string]bool{`"kind":"boolean"`: true, `"owner":true`: false} {
		offered := orders(t, `{"name":"day"`, `{"name":"new",`+column+`},{"name":"day"`)
		next, err := extend(own, offered, offered.WithoutKeys(), false)
		noError(t, err)
		changes := strings.Join(describe(own, next), "; ")
		if next.NoCustomers != kept || strings.Contains(changes, "remove noCustomers") == kept {
			t.Errorf("%s: noCustomers is %v after %s", column, next.NoCustomers, changes)
		}
	}
}
