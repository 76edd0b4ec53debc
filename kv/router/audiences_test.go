package router

import (
	"bytes"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/store"
)

func TestTemplatesPredictAudiences(t *testing.T) {
	for _, row := range []struct {
		args     string
		audience store.Audience
		later    string
		want     store.Audience // empty if there is no prediction
	}{
		{"key x", "pnews", "other y", "pnews"},
		{"key news new", "pnews", "key sport new", "psport"},
		{"p", "pp", "q", "pq"},
		{"queue 17 x", "sjobs:queue:17:done", "mail 4 y", "sjobs:mail:4:done"},
		{"key news", "pnews", "key", ""},
		{"news", "pnews", strings.Repeat("x", store.MaxAudienceBytes), ""},
		{"key", "n", "other", "n"},
	} {
		learned := newTemplate(row.audience, bytes.Fields([]byte(row.args)))
		if got, _ := learned.fill(bytes.Fields([]byte(row.later))); got != row.want {
			t.Errorf("%q with %q, and then %.20q: predicted %q, want %q", row.audience, row.args, row.later, got, row.want)
		}
	}
}
