import { useState } from "preact/hooks";
import type { Field } from "../../protocol/change.ts";
import { Card } from "../components/basic.tsx";

export function Fields({
  fields,
  onAdd,
}: {
  readonly fields: readonly Field[];
  readonly onAdd: (name: string) => void;
}) {
  const [search, setSearch] = useState("");
  const found = fields.filter((field) => searchText(field).includes(search.trim().toLowerCase()));
  const finder = (
    <input
      type="search"
      aria-label="Search fields"
      placeholder="Search fields"
      value={search}
      onInput={(event) => setSearch(event.currentTarget.value)}
    />
  );
  return (
    <Card title="Field reference" actions={finder} isFlush>
      {found.length === 0 && <p class="empty">No matching fields.</p>}
      <ul class="entry-fields">
        {found.map((field) => (
          <li key={field.name}>
            <button
              type="button"
              class="mono"
              aria-label={`Add ${field.name}`}
              onClick={() => onAdd(field.name)}
            >
              {field.name}
            </button>
            <div>
              <About {...field} />
              {field.fields.map((inner) => (
                <div key={inner.name} class="inner">
                  <code>{inner.name}</code> <About {...inner} />
                </div>
              ))}
            </div>
          </li>
        ))}
      </ul>
    </Card>
  );
}

function About({ description, takes, usual, isRequired }: Field) {
  return (
    <>
      {description
        .split("`")
        .map((part, index) => (index % 2 === 0 ? part : <code key={index}>{part}</code>))}{" "}
      <span class="muted small">
        {takes}
        {isRequired && ", required"}
        {usual !== null && `, default ${usual}`}
      </span>
    </>
  );
}

function searchText({ name, takes, description, fields }: Field): string {
  return [name, takes, description, ...fields.map(searchText)].join(" ").toLowerCase();
}
