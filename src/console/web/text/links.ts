// A page's address is in the URL's fragment, such as #/topics/orders/records, so the server needs no routes.

/** The link to the page with these path segments. */
export function linkTo(...segments: readonly (string | number)[]): string {
  return `#/${segments.map(encodeURIComponent).join("/")}`;
}

export function linkToPartition({
  topic,
  partition,
}: {
  topic: string;
  partition: number;
}): string {
  return linkTo("topics", topic, "partitions", partition);
}

/** The path segments of a link. A malformed one leads to the overview. */
export function segmentsOf(link: string): string[] {
  try {
    return link.replace(/\?.*/s, "").split("/").slice(1).map(decodeURIComponent);
  } catch {
    return [];
  }
}
