import type { Routes, Schemas } from 'roost-sdk';

export type Person = Schemas['Person'];
export type PeoplePage = Routes['GET /v2/users/{user}/followers']['reply'];
export type ProfileLink = Schemas['ProfileLink'];
export type UserProfile = Routes['GET /v2/users/{user}']['reply'];
export type Relation = Routes['GET /v2/users/{user}/relationship']['reply'];
export type UserList = Schemas['ListView'];
