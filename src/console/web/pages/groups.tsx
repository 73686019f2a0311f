import { GroupTable } from "../components/group-table.tsx";
import { Page } from "../components/page.tsx";
import { Search, useSearch } from "../components/search.tsx";

export function GroupsPage() {
  const search = useSearch();
  const empty =
    search === ""
      ? "The cluster has no consumer groups or share groups."
      : "No group matches the filter.";
  return (
    <Page title="Groups">
      <div class="card stack">
        <div class="row toolbar">
          <Search label="Filter groups" />
        </div>
        <GroupTable filter={{ search }} empty={empty} />
      </div>
    </Page>
  );
}
