package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The application forwards an offer for each order, except for a control group of one in four.
func main() {
	shared := new(bytes.Buffer)
	batches("offers", func(client *kgo.Client, records []*kgo.Record) {
		var out []*kgo.Record
		for _, r := range records {
			o, ok := parse(r.Value)
			if !ok {
				continue
			}
			key := []byte(fmt.Sprint(o.ID))
			if crc32.ChecksumIEEE(key)%4 == 0 {
				fmt.Println("control", o.ID)
				continue
			}
			buffer := new(bytes.Buffer)
			if variant == "buffer" { // Each record of a batch gets the value of the last.
				buffer = shared
				buffer.Reset()
			}
			json.NewEncoder(buffer).Encode(o)
			out = append(out, &kgo.Record{Topic: "offers", Key: key, Value: buffer.Bytes()})
		}
		check(client.ProduceSync(ctx, out...).FirstErr())
	})
}
