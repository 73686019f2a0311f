package golden;

import java.util.EnumSet;
import java.util.Set;

/** The kinds of content that each version of a message gets. vectors/README.md describes them. */
enum Variant {
  DEFAULT("default"),
  FULL("full"),
  NULLS("nulls"),
  MIXED("mixed"),
  EMPTY("empty"),
  UNICODE("unicode"),
  BOUNDARY("boundary"),
  UNKNOWN_TAGS("unknownTags"),
  BOUNDARY_TAGS("boundaryTags");

  static final Set<Variant> ALL = EnumSet.allOf(Variant.class);

  /** The name in the vectors. */
  final String label;

  Variant(String label) {
    this.label = label;
  }

  boolean hasBoundaryValues() {
    return this == BOUNDARY || this == BOUNDARY_TAGS;
  }

  boolean hasUnknownTags() {
    return this == UNKNOWN_TAGS || this == BOUNDARY_TAGS;
  }
}
