package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
)

type bulkItem struct {
	Index struct {
		ID     string `json:"_id"`
		Status int    `json:"status,omitempty"`
	} `json:"index"`
}

type bulkResponse struct {
	Errors bool       `json:"errors"`
	Items  []bulkItem `json:"items"`
}

// The application is a static member that indexes batches, and repeats the items that the server has rejected.
func main() {
	batches("indexer", func(_ *kgo.Client, records []*kgo.Record) {
		var pending []order
		for _, r := range records {
			if o, ok := parse(r.Value); ok {
				pending = append(pending, o)
			}
		}
		persist(func(context.Context) error {
			var body bytes.Buffer
			for _, o := range pending {
				fmt.Fprintf(&body, "{\"index\":{\"_id\":\"%d\"}}\n%s\n", o.ID, must(json.Marshal(o)))
			}
			res, err := web.Post(os.Getenv("SEARCH_URL")+"/orders/_bulk", "application/x-ndjson", &body)
			if err != nil {
				return err
			}
			defer res.Body.Close()
			var result bulkResponse
			if err := json.NewDecoder(res.Body).Decode(&result); err != nil || res.StatusCode != 200 {
				return fmt.Errorf("status %d, %v", res.StatusCode, err)
			}
			if !result.Errors || variant == "partial" {
				return nil
			}
			var rejected []order
			for i, item := range result.Items {
				if item.Index.Status >= 300 {
					rejected = append(rejected, pending[i])
				}
			}
			pending = rejected
			return fmt.Errorf("%d items rejected", len(rejected))
		})
	}, kgo.InstanceID("indexer-"+os.Getenv("HOLDFAST_INSTANCE")))
}
