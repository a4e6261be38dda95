package internal_test

import (
	"strings"
	"testing"

	"choir.example/internal/config/setting"
	"choir.example/internal/present/names"
)

func TestNamesSurviveTheirIdentifiers(t *testing.T) {
	for name, want := range map[string]string{
		"订单状态": "订单状态", "店": "店", "1号店": "1号店", "上海 2026": "上海-2026", "北京 店": "北京-店",
		"北京市朝阳区建国路旗舰店": "北京市朝阳区建国路旗舰店", "Екатеринбург": "екатеринбург", "दिल्ली": "दिल्ली",
		"kfc北京店": "kfc北京店", "Shop Москва": "shop-москва", "スーパー": "スーパー",
		"München": "munchen", "北\u202e京\x1b": "北-京", "北京\u3164": "北京",
	} {
		id := names.ID(name)
		if err := setting.CheckName(id); err != nil {
			t.Errorf("%q: %v", name, err)
		}
		if got := names.Display(id); got != want || names.Resolve(got) != id {
			t.Errorf("%q has the identifier %s and is displayed as %q; expected %q", name, id, got, want)
		}
	}
}

func TestLongNamesAreTruncatedBetweenLetters(t *testing.T) {
	name := strings.Repeat("北京市朝阳区建国路旗舰店", 500)
	id := names.ID(name)
	shown := names.Display(id)
	start, _, _ := strings.Cut(shown, "-")
	if setting.CheckName(id) != nil || !strings.HasPrefix(name, start) || names.Resolve(shown) != id {
		t.Errorf("identifier %s is displayed as %q", id, shown)
	}
}

func TestSimilarNamesHaveDifferentIdentifiers(t *testing.T) {
	const long = "北京市朝阳区建国门外大街国贸商城旗舰店"
	for a, b := range map[string]string{
		long + "一号": long + "二号", "متجر ١": "متجر ٢", "दुकान १": "दुकान २",
	} {
		if id := names.Resolve(a); id == names.Resolve(b) {
			t.Errorf("%s and %s both have the identifier %s", a, b, id)
		}
	}
}

func TestImitationsOfLatinNamesStayEncoded(t *testing.T) {
	for _, name := range []string{"n\u043erth", "n\u0585rth", "n\u0251me", "north-\u0455",
		"\u0441\u043e\u0441\u043e", "n\u0665rth"} {
		if id := names.ID(name); names.Display(id) != id {
			t.Errorf("%s is displayed as %+q", id, names.Display(id))
		}
	}
}

func TestShow(t *testing.T) {
	const id = "u8ba2-u5355-u72b6-u6001"
	if got := names.Show(`job "` + id + `": see ` + id + "."); got != `job "订单状态": see 订单状态.` {
		t.Error(got)
	}
	for _, text := range []string{"nodes/" + id, `nodes\` + id, id + ".invite", "job=" + id,
		"write name: " + id,
		"http://host/v2/models/" + id, "u1234", "u1001-u1002", "u202e-u5317", "u001b-u005b",
		"u003c-u5317", "u3164-u5e97", "xn--", "xn--a", "xn--north-", names.ID("n\u043erth")} {
		if got := names.Show(text); got != text {
			t.Errorf("%s became %q", text, got)
		}
	}
	page := `<a id="` + id + `">` + id + `</a><pre>"` + id + `"</pre>`
	want := strings.Replace(page, ">"+id, ">订单状态", 1)
	if got := string(names.ShowHTML([]byte(page))); got != want {
		t.Error(got)
	}
}
