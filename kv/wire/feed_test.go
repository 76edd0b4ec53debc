package wire

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/field"
)

func batchWithLongName() FeedBatch {
	channel := notify.KeyChannel(15, strings.Repeat("k", store.MaxKeyBytes))
	return FeedBatch{Events: []store.Event{
		{Kind: store.Published, Name: "before", Payload: []byte("1")},
		{Kind: store.Published, Name: channel, Payload: []byte("set"), Notification: true},
		{Kind: store.Published, Name: "after", Payload: []byte("2")},
	}}
}

func TestABatchCarriesLongNames(t *testing.T) {
	for _, lost := range []bool{false, true} {
		m := batchWithLongName()
		m.NotificationsLost = lost
		if got, err := DecodeFeedBatch(m.AppendTo(nil)); err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("got %v, lost=%t, %v", got, got.NotificationsLost, err)
		}
	}
}

// The decoder of 75285d0 skips the fields above 28, and rejects the whole batch for a name above 16,400 bytes.
func TestEarlierReleasesLearnThatTheyHaveLostALongName(t *testing.T) {
	var names []string
	kinds, lost := 0, false
	for d := field.NewReader(batchWithLongName().AppendTo(nil)); d.Next(); {
		switch d.Number {
		case 11:
			kinds++
		case 12:
			names = append(names, string(d.Bytes()))
		case 20:
			lost = d.Bool()
		}
	}
	if !lost || kinds != 2 || !slices.Equal(names, []string{"before", "after"}) {
		t.Errorf("they see %d events with the names %.20q, lost=%t", kinds, names, lost)
	}
}

func FuzzDecodeFeedBatch(f *testing.F) {
	f.Add(field.AppendElement(nil, 29, appendEvent(nil, store.Event{Kind: store.KeyChanged, Name: "key"}, nil)))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := DecodeFeedBatch(b)
		if err != nil {
			return
		}
		if again, err := DecodeFeedBatch(m.AppendTo(nil)); err != nil || len(again.Events) != len(m.Events) {
			t.Errorf("%v has become %v: %v", m, again, err)
		}
	})
}

func TestPayloadDoesNotKeepItsBatchInMemory(t *testing.T) {
	encoded := FeedBatch{Events: []store.Event{{Kind: store.Published, Name: "news", Payload: []byte("text")}}}.AppendTo(nil)
	batch, err := DecodeFeedBatch(encoded)
	if err != nil {
		t.Fatal(err)
	}
	clear(encoded)
	if got := string(batch.Events[0].Payload); got != "text" {
		t.Errorf("the payload has changed to %q with its batch", got)
	}
}
