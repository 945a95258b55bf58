openapi: 3.0.3
info: { title: Pet lists, version: "1" }
servers: [{ url: "https://pets.example.com/v1/" }]
paths:
  /health:
    get: {}
  /lists/{list}:
    get: {}
  /lists/{list}/pets/{pet}:
    parameters:
      - { name: list, in: path, required: true, schema: { type: string } }
      - { name: pet, in: path, required: true, schema: { type: string } }
    post:
      parameters:
        - { name: size, in: query, required: true, schema: { type: integer, minimum: 10 } }
        - { name: Idempotency-Key, in: header, required: true, schema: { type: string } }
      requestBody:
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Pet" }
components:
  schemas:
    Pet:
      type: object
      required: [age, kind, parents]
      properties:
        age: { type: integer }
        kind: { enum: [cat, dog] }
        parents: { type: array, items: { $ref: "#/components/schemas/Pet" } }
